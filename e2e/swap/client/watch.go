package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type change struct {
	revision   int64
	key, value string
	deleted    bool
}

type event struct {
	change
	receivedAt int64
}

// A watcher records all events from the first revision on.
type watcher struct {
	mutex  sync.Mutex
	events []event
}

func startWatcher(client *clientv3.Client) *watcher {
	w := &watcher{}
	go func() {
		// A member without a leader ends the watch, which then continues after the last event.
		for ; ; time.Sleep(50 * time.Millisecond) {
			ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
			for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(w.lastRevision()+1)) {
				w.add(response.Events)
			}
			cancel()
		}
	}()
	return w
}

func (w *watcher) add(events []*clientv3.Event) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for _, e := range events {
		deleted := e.Type == clientv3.EventTypeDelete
		w.events = append(w.events, event{change{e.Kv.ModRevision, string(e.Kv.Key), string(e.Kv.Value), deleted}, now()})
	}
}

func (w *watcher) lastRevision() int64 {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if len(w.events) == 0 {
		return 0
	}
	return w.events[len(w.events)-1].revision
}

// until waits for a revision, and returns the events up to it.
func (w *watcher) until(revision int64) []event {
	waitFor(fmt.Sprint("a watcher reaches revision ", revision), func() bool { return w.lastRevision() >= revision })
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return slices.DeleteFunc(slices.Clone(w.events), func(e event) bool { return e.revision > revision })
}

func compareEvents(watcher int, seen, history []event) []string {
	for i := range min(len(seen), len(history)) {
		if seen[i].change != history[i].change {
			return []string{fmt.Sprintf("watcher %d received %+v, but the history has %+v", watcher, seen[i].change, history[i].change)}
		}
	}
	if len(seen) != len(history) {
		return []string{fmt.Sprintf("watcher %d received %d of %d events", watcher, len(seen), len(history))}
	}
	return nil
}
