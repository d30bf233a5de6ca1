// ordered NAME COMMAND...: runs the command while it holds a lock. Waiters get the lock in the order of their arrival.
//
// Each waiter creates its own key, and the oldest key holds the lock, as in concurrency.Mutex.
// The usual mistake is a thundering herd: every waiter watches the holder. Watch only the key before your own. When it
// is deleted, check again: that waiter may have died without holding the lock, or your own lease may have expired.
// The command gets LOCK_KEY and LOCK_REVISION for fenced_put.sh. After an error, run it again to rejoin the queue.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func run(client *etcd.Client, prefix string, args []string) error {
	ttl, _ := strconv.Atoi(cmp.Or(os.Getenv("TTL"), "15"))
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl)) // a lease with heartbeats
	if err != nil {
		return err
	}
	defer session.Close()                                                           // revokes the lease, and so deletes the key
	ctx, stop := signal.NotifyContext(session.Ctx(), os.Interrupt, syscall.SIGTERM) // also canceled on lease expiry
	defer stop()
	key := fmt.Sprintf("%s%x", prefix, session.Lease())
	put, err := client.Put(ctx, key, "", etcd.WithLease(session.Lease()))
	for err == nil {
		var found *etcd.TxnResponse
		before := etcd.OpGet(prefix, append(etcd.WithLastCreate(), etcd.WithMaxCreateRev(put.Header.Revision-1))...)
		if found, err = client.Txn(ctx).If(etcd.Compare(etcd.Version(key), ">", 0)).Then(before).Commit(); err != nil {
			break
		} else if !found.Succeeded {
			return errors.New("lease lost")
		}
		ahead := found.Responses[0].GetResponseRange().Kvs
		if len(ahead) == 0 {
			command := exec.CommandContext(ctx, args[0], args[1:]...)
			command.Env = append(os.Environ(), "LOCK_KEY="+key, fmt.Sprint("LOCK_REVISION=", put.Header.Revision))
			command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
			return command.Run()
		}
		log.Printf("waiting for %s", ahead[0].Key)
		watch, cancel := context.WithCancel(ctx)
		<-client.Watch(watch, string(ahead[0].Key), etcd.WithRev(found.Header.Revision+1))
		cancel()
	}
	return err
}

func main() {
	client, err := etcd.NewFromURL(cmp.Or(os.Getenv("ENDPOINT"), "localhost:2379"))
	if err != nil || len(os.Args) < 3 {
		log.Fatal(cmp.Or[any](err, "usage: ordered NAME COMMAND..."))
	} else if err := run(client, "/waiters/"+os.Args[1]+"/", os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}
