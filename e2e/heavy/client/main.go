// Runs one heavy but legitimate pattern of requests with etcd's Go client. It exits with 1 if any request fails.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// A run is the state of one pattern.
type run struct {
	ctx    context.Context
	config clientv3.Config
	client *clientv3.Client
	mutex  sync.Mutex
	errors map[string]int
}

func main() {
	endpoints := flag.String("endpoints", "", "the client URLs, separated by commas")
	password := flag.String("password", "", "the password of root")
	flag.Parse()
	pattern, ok := patterns[flag.Arg(0)]
	if !ok {
		fmt.Println("unknown pattern:", flag.Arg(0))
		os.Exit(2)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 170*time.Second)
	r := &run{ctx: ctx, errors: map[string]int{}}
	r.config = clientv3.Config{Context: ctx, Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop()}
	if *password != "" {
		r.config.Username, r.config.Password = "root", *password
	}
	if r.client = r.connect(); r.client != nil {
		pattern(r)
	}
	r.mutex.Lock()
	cancel()
	for message, count := range r.errors {
		fmt.Printf("%d times: %s\n", count, message)
	}
	if len(r.errors) > 0 {
		os.Exit(1)
	}
}

// ok records the error, if there is one.
func (r *run) ok(err error) bool {
	if err != nil {
		r.mutex.Lock()
		defer r.mutex.Unlock()
		r.errors[err.Error()]++
	}
	return err == nil
}

// connect returns a client with a connection of its own, or nil.
func (r *run) connect() *clientv3.Client {
	client, err := clientv3.New(r.config)
	r.ok(err)
	return client
}

// parallel calls step with each number below count, from the given number of goroutines.
func (r *run) parallel(goroutines, count int, step func(i int) error) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range goroutines {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				r.ok(step(i))
			}
		})
	}
	group.Wait()
}

// withClients calls step at the same time for as many new clients.
func (r *run) withClients(count int, step func(client *clientv3.Client, i int) error) {
	r.parallel(count, count, func(i int) error {
		if client := r.connect(); client != nil {
			return step(client, i)
		}
		return nil
	})
}

// requestStop asks the test to stop or restart the members. The result is done when that is over.
func (r *run) requestStop() context.Context {
	done, stop := signal.NotifyContext(r.ctx, syscall.SIGUSR1)
	context.AfterFunc(done, stop)
	fmt.Println("ready for the stop")
	return done
}
