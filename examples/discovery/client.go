// client SERVICE: keeps a local list of the service's instances and picks them round-robin.
//
// Get the prefix, then watch it from the next revision. The usual mistake is a watch "from now": it misses changes
// between the two calls, so a dead instance can stay listed forever. The Go client resumes a watch after a disconnect,
// but closes it if its revision was compacted. The old list then stays in use until a new get succeeds.
package main

import (
	"cmp"
	"context"
	"log"
	"maps"
	"os"
	"slices"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

func follow(client *etcd.Client, prefix string, lists chan<- []string) error {
	ctx := etcd.WithRequireLeader(context.Background()) // Otherwise a watch on a partitioned member hangs silently.
	found, err := client.Get(ctx, prefix, etcd.WithPrefix())
	if err != nil {
		return err
	}
	records := map[string]string{}
	for _, kv := range found.Kvs {
		records[string(kv.Key)] = string(kv.Value)
	}
	lists <- slices.Sorted(maps.Values(records))
	for response := range client.Watch(ctx, prefix, etcd.WithPrefix(), etcd.WithRev(found.Header.Revision+1)) {
		for _, event := range response.Events {
			records[string(event.Kv.Key)] = string(event.Kv.Value)
			if event.Type == etcd.EventTypeDelete {
				delete(records, string(event.Kv.Key))
			}
		}
		err = response.Err()
		lists <- slices.Sorted(maps.Values(records))
	}
	return err
}

func main() {
	client, err := etcd.NewFromURL(cmp.Or(os.Getenv("ENDPOINT"), "localhost:2379"))
	if err != nil || len(os.Args) != 2 {
		log.Fatal(cmp.Or[any](err, "usage: client SERVICE"))
	}
	lists, list := make(chan []string), []string{}
	go func() {
		for ; ; time.Sleep(time.Second) {
			log.Print("listing again after: ", follow(client, "/skydns/internal/example/"+os.Args[1]+"/", lists))
		}
	}()
	for turn, requests := 0, time.Tick(250*time.Millisecond); ; {
		select {
		case list = <-lists:
			log.Print("instances: ", list)
		case <-requests:
			if turn++; len(list) > 0 {
				log.Print("picked ", list[turn%len(list)])
			}
		}
	}
}
