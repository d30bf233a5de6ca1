package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	prefix   = "key/"
	megabyte = 1_000_000
)

var patterns = map[string]func(*run){
	"parallel-large-puts":          func(r *run) { r.putAtOnce(48, megabyte) },
	"hundreds-of-large-puts":       func(r *run) { r.putAtOnce(300, megabyte) },
	"thousands-of-medium-puts":     func(r *run) { r.putAtOnce(4000, 50_000) },
	"thousands-of-small-puts":      func(r *run) { r.putAtOnce(20_000, 10) },
	"large-puts-from-many-clients": largePutsFromManyClients,
	"parallel-transactions":        func(r *run) { r.fill(10_000, 8000) },
	"thousands-of-reads":           func(r *run) { r.listAtOnce(1, 10, 40_000) },
	"parallel-large-lists":         func(r *run) { r.listAtOnce(10_000, 2000, 32) },
	"large-metadata":               largeMetadata,
	"idle-connections":             idleConnections,
	"keep-alive-once":              keepAliveOnce,
	"many-leases":                  manyLeases,
	"lock-contention":              lockContention,
	"short-watches":                shortWatches,
	"canceled-reads":               canceledReads,
	"many-watches":                 func(r *run) { r.watchMany(30_000, func(int) context.Context { return r.ctx }) },
	"many-streams":                 func(r *run) { r.watchMany(18_000, r.ownStream) },
	"watches-from-the-past":        watchesFromThePast,
	"large-delete":                 func(r *run) { r.deleteAndCompact(false) },
	"large-delete-with-prev-kv":    func(r *run) { r.deleteAndCompact(false, clientv3.WithPrevKV()) },
	"large-revocation":             func(r *run) { r.deleteAndCompact(true) },
	"parallel-snapshots":           parallelSnapshots,
	"login-burst":                  loginBurst,
	"watches-across-a-restart":     watchesAcrossARestart,
	"writes-across-restarts":       writesAcrossRestarts,
	"leases-across-restarts":       leasesAcrossRestarts,
	"snapshot-across-a-stop":       snapshotAcrossAStop,
}

func key(i int) string { return prefix + strconv.Itoa(i) }

func randomValue(size int) string {
	value := make([]byte, size)
	_, _ = rand.Read(value)
	return string(value)
}

// errorOf drops the response of a call.
func errorOf[T any](_ T, err error) error { return err }

// ownStream returns a context whose watches the client does not put on a shared stream.
func (r *run) ownStream(i int) context.Context {
	return metadata.AppendToOutgoingContext(r.ctx, "stream", strconv.Itoa(i))
}

func (r *run) putAtOnce(count, size int) {
	value := randomValue(size)
	r.parallel(count, count, func(i int) error { return errorOf(r.client.Put(r.ctx, key(i), value)) })
}

// fill writes a multiple of 100 keys.
func (r *run) fill(count, size int, options ...clientv3.OpOption) {
	value := randomValue(size)
	r.parallel(100, count/100, func(batch int) error {
		puts := make([]clientv3.Op, 100)
		for i := range puts {
			puts[i] = clientv3.OpPut(key(100*batch+i), value, options...)
		}
		return errorOf(r.client.Txn(r.ctx).Then(puts...).Commit())
	})
}

func (r *run) listAtOnce(keys, size, lists int) {
	r.putAtOnce(keys, size)
	r.parallel(lists, lists, func(int) error {
		response, err := r.client.Get(r.ctx, prefix, clientv3.WithPrefix())
		if err == nil && len(response.Kvs) != keys {
			return errors.New("a list is incomplete")
		}
		return err
	})
}

func largePutsFromManyClients(r *run) {
	value := randomValue(megabyte)
	r.withClients(100, func(client *clientv3.Client, i int) error {
		r.parallel(3, 3, func(int) error { return errorOf(client.Put(r.ctx, key(i), value)) })
		return nil
	})
}

func largeMetadata(r *run) {
	ctx := metadata.AppendToOutgoingContext(r.ctx, "baggage", strings.Repeat("a", 32<<10))
	r.parallel(100, 1000, func(int) error { return errorOf(r.client.Get(ctx, key(0))) })
}

func idleConnections(r *run) {
	r.withClients(3000, func(client *clientv3.Client, i int) error { return errorOf(client.Get(r.ctx, key(i))) })
	r.fill(10_000, 4000)
}

func keepAliveOnce(r *run) {
	if lease, err := r.client.Grant(r.ctx, 600); r.ok(err) {
		r.besideWrites(func() {
			r.parallel(64, 40_000, func(int) error { return errorOf(r.client.KeepAliveOnce(r.ctx, lease.ID)) })
		})
	}
}

// besideWrites notices if the work makes the server close the connection, because the client does not repeat writes.
func (r *run) besideWrites(work func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	go func() {
		defer cancel()
		work()
	}()
	r.writeUntil(ctx)
}

func (r *run) writeUntil(done context.Context) {
	r.parallel(8, 8, func(i int) error {
		for done.Err() == nil {
			r.ok(errorOf(r.client.Put(r.ctx, "writer/"+strconv.Itoa(i), "value")))
			time.Sleep(time.Millisecond)
		}
		return nil
	})
}

func manyLeases(r *run) {
	r.parallel(10_000, 10_000, func(int) error {
		lease, err := r.client.Grant(r.ctx, 30)
		if err != nil {
			return err
		}
		renewals, err := r.client.KeepAlive(r.ctx, lease.ID)
		if err == nil && (<-renewals == nil || <-renewals == nil) {
			return errors.New("a lease was lost")
		}
		return err
	})
}

func lockContention(r *run) {
	r.parallel(500, 500, func(int) error {
		session, err := concurrency.NewSession(r.client, concurrency.WithContext(r.ctx))
		if err != nil {
			return err
		}
		return errors.Join(concurrency.NewMutex(session, "lock").Lock(r.ctx), session.Close())
	})
}

func canceledReads(r *run) {
	r.besideWrites(func() {
		r.parallel(32, 8000, func(i int) error {
			ctx, cancel := context.WithTimeout(r.ctx, time.Duration(i%2000)*time.Microsecond)
			defer cancel()
			_, _ = r.client.Get(ctx, key(i))
			return nil
		})
	})
}

// watch returns when the server has created the watch.
func (r *run) watch(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	responses := client.Watch(ctx, key, append(options, clientv3.WithCreatedNotify())...)
	if first := <-responses; r.ok(first.Err()) && !first.Created {
		r.ok(errors.New("a watch was not created"))
	}
	return responses
}

func receive(responses clientv3.WatchChan, events int) error {
	for response := range responses {
		if err := response.Err(); err != nil {
			return err
		}
		if events -= len(response.Events); events == 0 {
			return nil
		}
	}
	return errors.New("a watch ended before its last event")
}

func shortWatches(r *run) {
	r.besideWrites(func() {
		r.parallel(64, 20_000, func(i int) error {
			ctx, cancel := context.WithCancel(r.ownStream(i))
			defer cancel()
			r.watch(ctx, r.client, key(i))
			return nil
		})
	})
}

func (r *run) watchMany(count int, contextOf func(i int) context.Context) {
	watches := make([]clientv3.WatchChan, count)
	r.parallel(16, count, func(i int) error {
		watches[i] = r.watch(contextOf(i), r.client, key(i))
		return nil
	})
	r.fill(count, 10)
	r.parallel(1, count, func(i int) error { return receive(watches[i], 1) })
}

func watchesFromThePast(r *run) {
	r.fill(10_000, 200)
	r.withClients(100, func(client *clientv3.Client, _ int) error {
		return receive(client.Watch(r.ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(1)), 10_000)
	})
}

func (r *run) deleteAndCompact(byLease bool, options ...clientv3.OpOption) {
	const count = 60_000
	lease, err := r.client.Grant(r.ctx, 600)
	if !r.ok(err) {
		return
	}
	r.fill(count, 100, clientv3.WithLease(lease.ID))
	responses := r.watch(r.ctx, r.client, prefix, append(options, clientv3.WithPrefix())...)
	if byLease {
		r.ok(errorOf(r.client.Revoke(r.ctx, lease.ID)))
	} else {
		r.ok(errorOf(r.client.Delete(r.ctx, prefix, clientv3.WithPrefix())))
	}
	if later, err := r.client.Put(r.ctx, "other", ""); r.ok(err) {
		r.ok(errorOf(r.client.Compact(r.ctx, later.Header.Revision)))
	}
	r.ok(receive(responses, count))
}

// download reads a snapshot of at least 20 MB, and calls started after the first byte.
func (r *run) download(started func()) error {
	snapshot, err := r.client.Snapshot(r.ctx)
	if err != nil {
		return err
	}
	if _, err = io.CopyN(io.Discard, snapshot, 1); err != nil {
		return err
	}
	started()
	size, err := io.Copy(io.Discard, snapshot)
	if err == nil && size < 20*megabyte {
		return fmt.Errorf("a snapshot has only %d bytes", size)
	}
	return err
}

func parallelSnapshots(r *run) {
	r.fill(3000, 8000)
	r.parallel(16, 16, func(int) error { return r.download(func() {}) })
}

func snapshotAcrossAStop(r *run) {
	r.fill(8000, 8000)
	r.ok(r.download(func() {
		r.requestStop()
		time.Sleep(2 * time.Second)
	}))
}

func loginBurst(r *run) {
	r.withClients(700, func(client *clientv3.Client, i int) error {
		responses := r.watch(r.ctx, client, key(i))
		r.ok(errorOf(client.Put(r.ctx, key(i), "")))
		return receive(responses, 1)
	})
}

func watchesAcrossARestart(r *run) {
	watches := make([]clientv3.WatchChan, 700)
	r.withClients(len(watches), func(client *clientv3.Client, i int) error {
		watches[i] = r.watch(r.ctx, client, key(i))
		return nil
	})
	<-r.requestStop().Done()
	r.fill(len(watches), 10)
	r.parallel(1, len(watches), func(i int) error { return receive(watches[i], 1) })
}

func writesAcrossRestarts(r *run) { r.writeUntil(r.requestStop()) }

func leasesAcrossRestarts(r *run) {
	lease, err := r.client.Grant(r.ctx, 600)
	if !r.ok(err) {
		return
	}
	done := r.requestStop()
	r.parallel(20, 20, func(i int) error {
		for done.Err() == nil {
			if i < 6 {
				r.ok(keepAliveSlowly(r, lease.ID))
			}
			r.ok(errorOf(r.client.KeepAliveOnce(r.ctx, lease.ID)))
			r.ok(errorOf(r.client.TimeToLive(r.ctx, lease.ID)))
			time.Sleep(time.Millisecond)
		}
		return nil
	})
}

// keepAliveSlowly acts like KeepAliveOnce in a busy process, which pauses between opening the stream and sending the
// request. KeepAliveOnce retries a failed Recv, but not a failed Send.
func keepAliveSlowly(r *run, lease clientv3.LeaseID) error {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	stream, err := pb.NewLeaseClient(r.client.ActiveConnection()).LeaseKeepAlive(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	time.Sleep(20 * time.Millisecond)
	if err = stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}); err != nil {
		return err
	}
	if _, err = stream.Recv(); status.Code(err) == codes.Unavailable {
		return nil
	}
	return err
}
