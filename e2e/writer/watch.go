package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// event is one line of the log. Its fields match Event in e2e/upgrade/history.py, which validates the log.
type event struct {
	Revision int64   `json:"revision"`
	Key      string  `json:"key"`
	Value    *string `json:"value"`  // null for a deletion
	Before   int64   `json:"before"` // revision of the previous value, or 0 if there was none
}

// summary replaces a large value, which may be binary, with its hash. It matches summary() in e2e/upgrade/load.py.
func summary(value []byte) string {
	if len(value) > 1024 {
		return fmt.Sprintf("%x", sha256.Sum256(value))
	}
	return string(value)
}

// watch logs the events of all keys, starting at the first revision. The client library reconnects if a member fails.
// If a member cancels the watch, it is restarted after the last event.
func watch(stop context.Context, file *os.File, client *clientv3.Client) error {
	var err error
	for next := int64(1); stop.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if next, err = follow(stop, client, next, json.NewEncoder(file)); errors.Is(err, rpctypes.ErrCompacted) {
			return err
		} else if err != nil {
			fmt.Fprintln(os.Stderr, "watching again:", err)
		}
	}
	return nil
}

// follow logs events from revision `next` until the watch ends. It returns the revision after the last event.
func follow(stop context.Context, client *clientv3.Client, next int64, out *json.Encoder) (int64, error) {
	// A member without a leader receives no events, so the client must switch to another member.
	ctx, done := context.WithCancel(clientv3.WithRequireLeader(stop))
	defer done()
	for answer := range client.Watch(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithPrevKV(), clientv3.WithRev(next)) {
		if err := answer.Err(); err != nil {
			return next, err
		}
		for _, e := range answer.Events {
			line := event{Revision: e.Kv.ModRevision, Key: string(e.Kv.Key)}
			if e.Type == clientv3.EventTypePut {
				value := summary(e.Kv.Value)
				line.Value = &value
			}
			if e.PrevKv != nil {
				line.Before = e.PrevKv.ModRevision
			}
			if err := out.Encode(line); err != nil {
				return next, err
			}
			next = line.Revision + 1
		}
	}
	return next, nil
}
