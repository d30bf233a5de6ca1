// ordered NAME COMMAND...: runs the command while it holds a lock. Waiters get the lock in the order of their arrival.
//
// Each waiter creates a key of its own, and the oldest key holds the lock. concurrency.Mutex is the ready-made form.
// The usual mistake is the herd: all watch the holder, and each release wakes all. Watch only the key before your own.
// Its end does not mean that it is your turn: that waiter may have died, or your own lease. So look again.
// The command gets LOCK_KEY and LOCK_REVISION, for fenced_put.sh. After an error, call again for a new place.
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

func run(client *etcd.Client, prefix string, words []string) error {
	ttl, _ := strconv.Atoi(cmp.Or(os.Getenv("TTL"), "15"))
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl)) // a lease with heartbeats
	if err != nil {
		return err
	}
	defer session.Close()                                                           // revokes the lease, and so deletes the key
	ctx, stop := signal.NotifyContext(session.Ctx(), os.Interrupt, syscall.SIGTERM) // ends with the lease, too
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
			command := exec.CommandContext(ctx, words[0], words[1:]...)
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
