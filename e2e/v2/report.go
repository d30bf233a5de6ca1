package main

// This file prints the result of each case and the totals.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

const codeCountMin = 100

// clientCodes lists the etcd error codes that a request can cause. 301 and 400 require an election or a restore.
var clientCodes = []string{"100", "101", "102", "104", "105", "107", "108", "110", "201", "202", "203", "209", "210", "211", "212", "401"}

type tally struct{ sequences, requests, shortest, events, expiries, late int }

func (t *tally) add(s *session) {
	t.merge(tally{sequences: 1, requests: s.requests, shortest: s.requests, events: s.events, expiries: s.expiries})
}

func (t *tally) merge(other tally) {
	t.shortest = min(cmp.Or(t.shortest, other.shortest), cmp.Or(other.shortest, t.shortest))
	t.sequences += other.sequences
	t.requests += other.requests
	t.events += other.events
	t.expiries += other.expiries
	t.late += other.late
}

func (t tally) String() string {
	text := fmt.Sprintf("%d sequences of at least %d requests, %d requests, %d events, %d expiries",
		t.sequences, t.shortest, t.requests, t.events, t.expiries)
	if t.late > 0 {
		text += fmt.Sprintf("; %d more were too slow for their TTL", t.late)
	}
	return text
}

type report struct {
	mutex          sync.Mutex
	passed, failed int
	total          tally
	codes          map[string]int
}

// check records a result. It prints the details only on failure.
func (r *report) check(ok bool, title, details string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if ok {
		r.passed++
		fmt.Println("   ok   ", title)
		return
	}
	r.failed++
	fmt.Println("   FAIL ", title)
	for line := range strings.Lines(details) {
		fmt.Println("   |", strings.TrimSuffix(line, "\n"))
	}
}

func (r *report) fail(title, details string) { r.check(false, title, details) }

func (r *report) addTally(t tally) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.total.merge(t)
}

func (r *report) countCodes(codes []string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, code := range codes {
		r.codes[code]++
	}
}

// summarize prints the totals. With requireCodes, it also checks that every error code occurred often enough.
func (r *report) summarize(requireCodes bool) {
	fmt.Println("   total matched:", r.total)
	var errors, actions []string
	for _, code := range slices.Sorted(maps.Keys(r.codes)) {
		if count := fmt.Sprintf("%s: %d", code, r.codes[code]); code >= "a" {
			actions = append(actions, count)
		} else {
			errors = append(errors, count)
		}
	}
	fmt.Println("   actions:", strings.Join(actions, ", "))
	fmt.Println("   error codes:", strings.Join(errors, ", "))
	if requireCodes {
		rare := slices.DeleteFunc(slices.Clone(clientCodes), func(code string) bool { return r.codes[code] >= codeCountMin })
		r.check(len(rare) == 0, fmt.Sprintf("each error code at least %d times", codeCountMin), "too rare: "+strings.Join(rare, ", "))
	}
	fmt.Printf("\n%d passed, %d failed\n", r.passed, r.failed)
}
