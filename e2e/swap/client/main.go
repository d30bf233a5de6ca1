// This program puts a cluster under load while its members change between etcd and Fairlead. When its standard input
// is closed, it checks everything that it has observed, prints a summary as JSON, and exits with 1 on a violation.
//
// Usage: swap-client ENDPOINT...
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	prefix         = "/swap/"
	requestTimeout = time.Second
	settleTimeout  = 2 * time.Minute
)

var started = time.Now()

// now returns the nanoseconds since the start of the program.
func now() int64 { return int64(time.Since(started)) }

func connect(endpoints ...string) *clientv3.Client {
	// gRPC's default backoff would keep a client away from a restarted member for most of a run.
	retry := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.5, MaxDelay: 200 * time.Millisecond}
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   endpoints,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: time.Second})},
	})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// withTimeout runs one request.
func withTimeout[T any](request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return request(ctx)
}

func waitFor(what string, condition func() bool) {
	for deadline := time.Now().Add(settleTimeout); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			log.Fatalf("timed out waiting until %s", what)
		}
	}
}

// finalHistory waits until all abandoned leases have expired, and returns every event since the first revision.
func finalHistory(client *clientv3.Client) []event {
	waitFor("all leases have expired", func() bool {
		leases, err := withTimeout(client.Leases)
		return err == nil && len(leases.Leases) == 0
	})
	var last int64
	waitFor("a write succeeds", func() bool {
		response, err := withTimeout(func(ctx context.Context) (*clientv3.PutResponse, error) {
			return client.Put(ctx, prefix+"end", "")
		})
		if err == nil {
			last = response.Header.Revision
		}
		return err == nil
	})
	return startWatcher(client).until(last)
}

func main() {
	endpoints := os.Args[1:]
	load, stop := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	keys, leases := &keyLoad{}, &leaseLoad{promisedUntil: map[string]int64{}}
	watchers := []*watcher{startWatcher(connect(endpoints...))}
	for number, endpoint := range endpoints {
		client := connect(endpoint)
		watchers = append(watchers, startWatcher(client))
		workers.Go(func() { keys.run(load, client, number) })
		workers.Go(func() { leases.run(load, client, number) })
		workers.Go(func() { takeLocks(load, client) })
	}
	fmt.Println("started")
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	workers.Wait()

	history := finalHistory(connect(endpoints...))
	violations := keys.check(history)
	lockWrites, lockViolations := checkLocks(history)
	violations = append(violations, lockViolations...)
	for number, watcher := range watchers {
		seen := watcher.until(history[len(history)-1].revision)
		violations = append(violations, compareEvents(number, seen, history)...)
		violations = append(violations, leases.check(seen)...)
	}
	_ = json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations": len(keys.operations), "events": len(history), "leases": len(leases.promisedUntil),
		"lockWrites": lockWrites, "violations": violations,
	})
	if len(violations) > 0 {
		os.Exit(1)
	}
}
