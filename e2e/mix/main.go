// Sends a simplified mix of Kubernetes' writes with etcd's Go client, as kube-apiserver does.
//
// Each endpoint stands for one API server, which has one connection and watches both prefixes with prev_kv. Every
// write is a transaction that compares the key's mod revision. Nine objects of 500 bytes are written for one of 10 KB.
//
// The program prints "started" after the warm-up, and the result as JSON after the duration. It then checks that no
// acknowledged write and no event is missing. It exits with 1 on any error.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	writers = 128
	warmUp  = time.Second
)

var (
	endpoints = flag.String("endpoints", "", "the members' client URLs, separated by commas")
	rate      = flag.Int("rate", 0, "writes per second; with 0, each writer sends as fast as it can")
	length    = flag.Duration("duration", 5*time.Second, "the length of the measurement")
	retryFor  = flag.Duration("retry", 0, "how long a failed request is repeated")
	caFile    = flag.String("cacert", "", "the CA of the members; enables TLS")
	certFile  = flag.String("cert", "", "the client certificate")
	keyFile   = flag.String("key", "", "the key of the client certificate")

	start = time.Now()
)

// samples collects latencies from many goroutines.
type samples struct {
	mutex  sync.Mutex
	values []time.Duration
}

// add records the time since `from`, which counts from the start of the program.
func (s *samples) add(from time.Duration) {
	latency := time.Since(start) - from
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.values = append(s.values, latency)
}

// take returns the number of samples since the last call, and their median in milliseconds.
func (s *samples) take() (int, float64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	values := s.values
	s.values = nil
	if len(values) == 0 {
		return 0, 0
	}
	slices.Sort(values)
	return len(values), values[len(values)/2].Seconds() * 1000
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect() (clients []*clientv3.Client) {
	config := clientv3.Config{Logger: zap.NewNop()}
	var err error
	if *caFile != "" {
		config.TLS, err = transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}.ClientConfig()
		check(err)
	}
	for endpoint := range strings.SplitSeq(*endpoints, ",") {
		config.Endpoints = []string{endpoint}
		client, err := clientv3.New(config)
		check(err)
		clients = append(clients, client)
	}
	return clients
}

// pace sends one value for each write that is due, and closes the channel at the end.
func pace(due chan<- struct{}, end time.Time) {
	defer close(due)
	for i, began := 0, time.Now(); time.Now().Before(end); i++ {
		if *rate > 0 {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(*rate))))
		}
		due <- struct{}{}
	}
}

func main() {
	flag.Parse()
	var latencies, delays samples
	var writes, events atomic.Int64
	clients := connect()
	deleted, err := clients[0].Delete(context.Background(), "/registry/", clientv3.WithPrefix())
	check(err)
	for _, client := range clients {
		go watch(client, smallPrefix, deleted.Header.Revision+1, &events, &delays)
		go watch(client, largePrefix, deleted.Header.Revision+1, &events, &delays)
	}

	due := make(chan struct{})
	go pace(due, time.Now().Add(warmUp+*length))
	measured := make(chan struct{})
	var group sync.WaitGroup
	for writer := range writers {
		group.Go(func() {
			client, objects, turn := clients[writer%len(clients)], newObjects(writer), writer
			for range due {
				began := time.Since(start)
				objects[turn%len(objects)].update(client, began)
				latencies.add(began)
				writes.Add(1)
				turn++
			}
			<-measured
			time.Sleep(100 * time.Millisecond) // The caller reads the members' CPU time first.
			for _, object := range objects {
				object.verify(client)
			}
		})
	}

	time.Sleep(warmUp)
	latencies.take()
	delays.take()
	fmt.Println("started")
	time.Sleep(*length)
	count, latency := latencies.take()
	_, delay := delays.take()
	result := map[string]float64{"writes": float64(count), "rate": float64(count) / length.Seconds(), "p50_ms": latency, "event_p50_ms": delay}
	check(json.NewEncoder(os.Stdout).Encode(result))
	close(measured)

	group.Wait()
	expected := writes.Load() * int64(len(clients))
	for deadline := time.Now().Add(attemptTimeout + *retryFor); events.Load() != expected; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			log.Fatalf("the watches got %d events instead of %d", events.Load(), expected)
		}
	}
}
