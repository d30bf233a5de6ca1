package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const keyCount = 4

// A request is a read if it has no value. Every value is written at most once.
type request struct {
	key, value string
	swap       bool // The write happens only if the key has the expected value.
	expected   string
}

type response struct {
	value    string // of a read
	written  bool
	revision int64
	unknown  bool // The request failed, so the write may or may not have happened.
}

// keyLoad reads, writes and compares and swaps a few keys, and checks that the results are linearizable.
type keyLoad struct {
	mutex      sync.Mutex
	operations []porcupine.Operation
}

func send(ctx context.Context, client *clientv3.Client, r request) (response, error) {
	if r.value == "" {
		got, err := client.Get(ctx, r.key)
		if err != nil || len(got.Kvs) == 0 {
			return response{}, err
		}
		return response{value: string(got.Kvs[0].Value)}, nil
	}
	txn := client.Txn(ctx)
	if r.swap {
		txn = txn.If(clientv3.Compare(clientv3.Value(r.key), "=", r.expected))
	}
	done, err := txn.Then(clientv3.OpPut(r.key, r.value)).Commit()
	if err != nil {
		return response{unknown: true}, err
	}
	return response{written: done.Succeeded, revision: done.Header.Revision}, nil
}

func (l *keyLoad) run(load context.Context, client *clientv3.Client, number int) {
	lastSeen := map[string]string{}
	for count := 0; load.Err() == nil; count++ {
		r := request{key: fmt.Sprint(prefix, "key/", rand.IntN(keyCount))}
		if rand.IntN(3) > 0 {
			r.value, r.expected = fmt.Sprint(number, "-", count), lastSeen[r.key]
			r.swap = r.expected != "" && rand.IntN(2) == 0
		}
		called := now()
		result, err := withTimeout(func(ctx context.Context) (response, error) { return send(ctx, client, r) })
		if err == nil || result.unknown {
			returned := now()
			l.mutex.Lock()
			l.operations = append(l.operations, porcupine.Operation{Input: r, Output: result, Call: called, Return: returned})
			l.mutex.Unlock()
		}
		if result.value != "" {
			lastSeen[r.key] = result.value
		}
		time.Sleep(10 * time.Millisecond)
	}
}

var registers = porcupine.Model{
	Partition: func(operations []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, operation := range operations {
			key := operation.Input.(request).key
			byKey[key] = append(byKey[key], operation)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		r, result := input.(request), output.(response)
		if r.value == "" {
			return result.value == state, state
		}
		if r.swap && r.expected != state {
			return !result.written, state
		}
		return result.written, r.value
	},
}

// The final history decides whether a write with an unknown outcome has happened, which keeps the search small.
func (l *keyLoad) check(history []event) []string {
	revisions := map[string]int64{}
	violations := []string{}
	for _, e := range history {
		if _, repeated := revisions[e.key+"="+e.value]; repeated && isRegister(e.key) {
			violations = append(violations, fmt.Sprintf("a write was applied twice: %+v", e.change))
		}
		revisions[e.key+"="+e.value] = e.revision
	}
	var decided []porcupine.Operation
	for _, operation := range l.operations {
		r, result := operation.Input.(request), operation.Output.(response)
		revision, happened := revisions[r.key+"="+r.value]
		if result.written && revision != result.revision {
			violations = append(violations, fmt.Sprintf("the acknowledged write %+v is not at revision %d", r, result.revision))
		}
		if result.unknown && !happened {
			continue
		}
		if result.unknown {
			operation.Output, operation.Return = response{written: true}, now()
		}
		decided = append(decided, operation)
	}
	if result := porcupine.CheckOperationsTimeout(registers, decided, settleTimeout); result != porcupine.Ok {
		violations = append(violations, fmt.Sprint("the check for linearizability ended with ", result))
	}
	return violations
}

func isRegister(key string) bool { return strings.HasPrefix(key, prefix+"key/") }
