package main

// This self-test compares etcd with a second etcd whose requests or responses are mutated. Each mutation must be
// detected.

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

type place int

const (
	inRequests place = iota
	inHeads
	inBodies

	plantedSequencesMax = 400
	plantedConcurrency  = 4
)

type mutation struct {
	name    string
	place   place
	pattern *regexp.Regexp
	change  func(groups []string) string
}

func (p *mutation) apply(where place, text string) string {
	if p == nil || p.place != where {
		return text
	}
	return p.pattern.ReplaceAllStringFunc(text, func(found string) string { return p.change(p.pattern.FindStringSubmatch(found)) })
}

func to(text string) func([]string) string { return func([]string) string { return text } }
func swapped(groups []string) string       { return groups[2] + "," + groups[1] }

// plus adds to the number in the second group.
func plus(delta int64) func([]string) string {
	return func(groups []string) string {
		n, _ := strconv.ParseInt(groups[2], 10, 64)
		return groups[1] + strconv.FormatInt(n+delta, 10)
	}
}

func anHourLater(groups []string) string {
	t, _ := time.Parse(time.RFC3339Nano, groups[2])
	return groups[1] + t.Add(time.Hour).Format(time.RFC3339Nano)
}

var mutations = []mutation{
	{"prevIndex is ignored", inRequests, regexp.MustCompile(`prevIndex=\d+`), to("prevIndex=0")},
	{"the event at waitIndex is skipped", inRequests, regexp.MustCompile(`(&waitIndex=)(\d{4,9})\b`), plus(1)},
	{"a refresh is a plain write", inRequests, regexp.MustCompile(`refresh=`), to("other=")},
	{"hidden keys are not hidden", inRequests, regexp.MustCompile(`/_h`), to("/h")},
	{"a listing is not sorted", inRequests, regexp.MustCompile(`sorted=`), to("other=")},
	{"200 for 201", inHeads, regexp.MustCompile(`201 Created`), to("200 OK")},
	{"a header is missing", inHeads, regexp.MustCompile(`^X-Raft-Term.*`), to("")},
	{"X-Etcd-Index is one behind", inHeads, regexp.MustCompile(`(X-Etcd-Index: )(\d\d+)`), plus(-1)},
	{"createdIndex is one too high", inBodies, regexp.MustCompile(`("createdIndex":)(\d+)`), plus(1)},
	{"two fields change places", inBodies, regexp.MustCompile(`("modifiedIndex":\d+),("createdIndex":\d+)`), swapped},
	{"a boolean is a string", inBodies, regexp.MustCompile(`"dir":true`), to(`"dir":"true"`)},
	{"ttl is rounded down", inBodies, regexp.MustCompile(`("ttl":)(\d+)`), plus(-1)},
	{"expiration is an hour late", inBodies, regexp.MustCompile(`("expiration":")([^"]+)`), anHourLater},
	{"the history is one event shorter", inBodies, regexp.MustCompile(`(cleared \[)(\d+)`), plus(1)},
	{"a byte is escaped in another way", inBodies, regexp.MustCompile(`\\ufffd`), to("\ufffd")},
}

func checkPlanted(d *clusterPair, r *report) {
	for i := range mutations {
		d.subject[0].mutation = &mutations[i]
		o, found := d.firstDifference()
		if !found {
			r.fail(fmt.Sprintf("planted: mutation not detected in %d sequences: %s", plantedSequencesMax, mutations[i].name), "")
			return
		}
		if i == 0 {
			shorter := d.shrink(o)
			r.check(len(shorter.steps) < len(o.steps)/2,
				fmt.Sprintf("planted: a failure is shortened from %d steps to %d", len(o.steps), len(shorter.steps)), shorter.transcript())
		}
	}
	r.check(true, fmt.Sprintf("planted: all %d mutations are detected", len(mutations)), "")
}

func (d *clusterPair) firstDifference() (outcome, bool) {
	for first := 0; first < plantedSequencesMax; first += plantedConcurrency {
		for _, o := range d.round(first, plantedConcurrency) {
			if o.difference() >= 0 {
				return o, true
			}
		}
	}
	return outcome{}, false
}
