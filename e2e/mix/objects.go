package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	objectsPerWriter = 10
	smallPrefix      = "/registry/leases/"
	largePrefix      = "/registry/pods/"
	attemptTimeout   = 10 * time.Second
)

// An object is a key that only one writer changes.
type object struct {
	key      string
	size     int
	value    []byte // The value and the revision are those of the last acknowledged write.
	revision int64
}

func newObjects(writer int) []object {
	objects := make([]object, objectsPerWriter)
	for i := range objects {
		prefix, size := smallPrefix, 500
		if i == 0 {
			prefix, size = largePrefix, 10_000
		}
		objects[i] = object{key: fmt.Sprintf("%sdefault/object-%d-%d", prefix, writer, i), size: size}
	}
	return objects
}

// retry calls attempt until it succeeds, and exits if that takes longer than the flag -retry allows.
func retry(attempt func(ctx context.Context) error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Since(began) >= *retryFor {
			log.Fatal(err)
		}
	}
}

// update writes a new value, which starts with the time `began`. The comparison detects a lost write.
func (o *object) update(client *clientv3.Client, began time.Duration) {
	value := make([]byte, o.size)
	_, err := rand.Read(value[:o.size/4]) // Kubernetes' objects compress to about a quarter.
	check(err)
	binary.BigEndian.PutUint64(value, uint64(began))
	var response *clientv3.TxnResponse
	retry(func(ctx context.Context) (err error) {
		response, err = client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(o.key), "=", o.revision)).
			Then(clientv3.OpPut(o.key, string(value))).
			Else(clientv3.OpGet(o.key)).
			Commit()
		return err
	})
	revision := response.Header.Revision
	if !response.Succeeded {
		// An attempt that returned an error may still have been applied.
		found := response.Responses[0].GetResponseRange().Kvs
		if len(found) == 0 || !bytes.Equal(found[0].Value, value) {
			log.Fatalf("the acknowledged write of %s at revision %d is lost", o.key, o.revision)
		}
		revision = found[0].ModRevision
	}
	o.value, o.revision = value, revision
}

func (o *object) verify(client *clientv3.Client) {
	retry(func(ctx context.Context) error {
		response, err := client.Get(ctx, o.key)
		if err == nil && o.value != nil && (len(response.Kvs) == 0 || !bytes.Equal(response.Kvs[0].Value, o.value)) {
			log.Fatalf("the acknowledged write of %s at revision %d is lost", o.key, o.revision)
		}
		return err
	})
}

// watch checks that every version of every key arrives once and in order, and counts the events.
func watch(client *clientv3.Client, prefix string, from int64, events *atomic.Int64, delays *samples) {
	versions := map[string]int64{}
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(from)}
	for response := range client.Watch(context.Background(), prefix, options...) {
		check(response.Err())
		for _, event := range response.Events {
			key := string(event.Kv.Key)
			if versions[key]++; versions[key] != event.Kv.Version {
				log.Fatalf("the watch of %s expected version %d and got %d", key, versions[key], event.Kv.Version)
			}
			delays.add(time.Duration(binary.BigEndian.Uint64(event.Kv.Value)))
			events.Add(1)
		}
	}
	log.Fatalf("the watch of %s has ended", prefix)
}
