// fifo QUEUE COMMAND...: a worker that takes the oldest unclaimed job and runs the command with the job's value.
//
//	fairleadctl put /queues/QUEUE/jobs/NAME VALUE    adds a job (NAME must be new); jobs run in creation order
//
// The usual mistake is to take a job by deleting it: it is lost if the worker dies. Here a worker claims it with a key
// on its lease, and deletes it when the command has succeeded. Each job runs at least once, and again after a failure,
// so commands must be idempotent. This example does not limit retries.
package main

import (
	"cmp"
	"context"
	"log"
	"os"
	"os/exec"
	"strconv"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// next runs one job or waits for a change. If the lease expires, the context is canceled, which kills the command.
func next(client *etcd.Client, session *concurrency.Session, queue string, args []string) error {
	ctx, cancel := context.WithCancel(session.Ctx())
	defer cancel()
	oldest := etcd.WithSort(etcd.SortByCreateRevision, etcd.SortAscend)
	found, err := client.Get(ctx, queue+"jobs/", etcd.WithPrefix(), oldest, etcd.WithLimit(100)) // more than there are workers
	if err != nil {
		return err
	}
	for _, job := range found.Kvs {
		key, claim := string(job.Key), queue+"claims/"+string(job.Key[len(queue+"jobs/"):])
		free := []etcd.Cmp{etcd.Compare(etcd.ModRevision(key), "=", job.ModRevision), etcd.Compare(etcd.Version(claim), "=", 0)}
		taken, err := client.Txn(ctx).If(free...).Then(etcd.OpPut(claim, "", etcd.WithLease(session.Lease()))).Commit()
		if err != nil {
			return err
		} else if taken.Succeeded {
			command := exec.CommandContext(ctx, args[0], append(args[1:], string(job.Value))...)
			command.Stdout, command.Stderr = os.Stdout, os.Stderr
			if err = command.Run(); err == nil {
				mine := etcd.Compare(etcd.LeaseValue(claim), "=", session.Lease())
				_, err = client.Txn(ctx).If(mine).Then(etcd.OpDelete(key), etcd.OpDelete(claim)).Commit()
			}
			return err
		}
	}
	<-client.Watch(ctx, queue, etcd.WithPrefix(), etcd.WithRev(found.Header.Revision+1))
	return nil
}

func main() {
	client, err := etcd.NewFromURL(cmp.Or(os.Getenv("ENDPOINT"), "localhost:2379"))
	if err != nil || len(os.Args) < 3 {
		log.Fatal(cmp.Or[any](err, "usage: fifo QUEUE COMMAND..."))
	}
	for ttl, _ := strconv.Atoi(cmp.Or(os.Getenv("TTL"), "15")); ; time.Sleep(time.Second) {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
		for err == nil {
			if err = next(client, session, "/queues/"+os.Args[1]+"/", os.Args[2:]); err != nil {
				session.Close() // releases the claim
			}
		}
		log.Print(err)
	}
}
