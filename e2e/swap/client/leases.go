package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	leaseSeconds = 2
	lockPrefix   = prefix + "lock"
	guardedKey   = prefix + "guarded"
)

// leaseLoad renews leases for a while and then abandons them. Each has one key, whose deletion shows the expiry.
type leaseLoad struct {
	mutex         sync.Mutex
	promisedUntil map[string]int64
}

func (l *leaseLoad) promise(key string, askedAt int64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.promisedUntil[key] = askedAt + int64(leaseSeconds*time.Second)
}

func grant(client *clientv3.Client) (clientv3.LeaseID, error) {
	return withTimeout(func(ctx context.Context) (clientv3.LeaseID, error) {
		lease, err := client.Grant(ctx, leaseSeconds)
		if err != nil {
			return 0, err
		}
		return lease.ID, nil
	})
}

func (l *leaseLoad) run(load context.Context, client *clientv3.Client, number int) {
	for count := 0; load.Err() == nil; count++ {
		key, askedAt := fmt.Sprint(prefix, "leased/", number, "-", count), now()
		lease, err := grant(client)
		if err != nil {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		l.promise(key, askedAt)
		_, _ = withTimeout(func(ctx context.Context) (*clientv3.PutResponse, error) {
			return client.Put(ctx, key, "", clientv3.WithLease(lease))
		})
		for renewals := rand.IntN(15); renewals > 0 && load.Err() == nil; renewals-- {
			time.Sleep(200 * time.Millisecond)
			askedAt = now()
			if _, err := withTimeout(func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return client.KeepAliveOnce(ctx, lease)
			}); err == nil {
				l.promise(key, askedAt)
			}
		}
	}
}

func (l *leaseLoad) check(events []event) []string {
	var violations []string
	exists := map[string]bool{}
	for _, e := range events {
		until, leased := l.promisedUntil[e.key]
		if leased {
			exists[e.key] = !e.deleted
		}
		if leased && e.deleted && e.receivedAt < until {
			violations = append(violations, fmt.Sprintf("the lease of %s expired %v early", e.key, time.Duration(until-e.receivedAt)))
		}
	}
	for key, remains := range exists {
		if remains {
			violations = append(violations, key+" has outlived its lease")
		}
	}
	return violations
}

// takeLocks repeatedly takes the lock, and writes the name of its lock key for as long as it is the owner.
func takeLocks(load context.Context, client *clientv3.Client) {
	for ; load.Err() == nil; time.Sleep(100 * time.Millisecond) {
		lease, err := grant(client)
		if err != nil {
			continue
		}
		session, err := concurrency.NewSession(client, concurrency.WithLease(lease), concurrency.WithTTL(leaseSeconds))
		if err != nil {
			continue
		}
		mutex := concurrency.NewMutex(session, lockPrefix)
		_, _ = withTimeout(func(ctx context.Context) (*clientv3.TxnResponse, error) {
			if err := mutex.Lock(ctx); err != nil {
				return nil, err
			}
			return client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpPut(guardedKey, mutex.Key())).Commit()
		})
		_ = session.Close()
	}
}

// checkLocks verifies that only the first in the lock's queue has written. It also returns the number of writes.
func checkLocks(history []event) (int, []string) {
	var queue, violations []string
	writes := 0
	for _, e := range history {
		switch {
		case e.key == guardedKey:
			writes++
			if len(queue) == 0 || queue[0] != e.value {
				violations = append(violations, fmt.Sprintf("%s wrote at revision %d without the lock", e.value, e.revision))
			}
		case strings.HasPrefix(e.key, lockPrefix) && e.deleted:
			queue = slices.DeleteFunc(queue, func(key string) bool { return key == e.key })
		case strings.HasPrefix(e.key, lockPrefix):
			queue = append(queue, e.key)
		}
	}
	return writes, violations
}
