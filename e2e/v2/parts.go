package main

// This file defines the parts of a test run. They run concurrently, each with its own servers.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const (
	// A sequence writes fewer than 50 events; see clusterPair.round.
	roundConcurrency = 20
	// A part stops after this many failing sequences.
	failuresMax = 3
)

type part struct {
	name      string
	reference serverKind
	members   int // 1 if not given
	flags     []string

	perMille      int // its share of the sequences
	minSequences  int
	concurrency   int                     // sequences at a time
	generate      func(*generator) []step // if nil, the part runs races
	root          bool                    // sequences use the root instead of a subtree
	auth          bool
	expiryPercent int // percentage of sequences that wait for an expiry
	endpoints     bool

	check   func(*clusterPair, *report) // if set, runs instead of sequences
	subject serverKind                  // if set, overrides --server
}

var parts = []*part{
	{name: "subtrees", reference: etcd35, perMille: 591, concurrency: roundConcurrency, generate: keySequence},
	{name: "expiry", reference: etcd35, perMille: 40, concurrency: roundConcurrency, generate: keySequence, expiryPercent: 100},
	{name: "root", reference: etcd35, perMille: 60, concurrency: 1, generate: keySequence, root: true, expiryPercent: 2, endpoints: true,
		flags: []string{"--cors", allowedOrigin}},
	{name: "races", reference: etcd35, perMille: 60, concurrency: 4},
	{name: "cluster", reference: etcd35, perMille: 50, concurrency: roundConcurrency, generate: keySequence, endpoints: true, members: 3,
		flags: []string{"--strict-reconfig-check=false", "--election-timeout=5000"}},
	{name: "auth", reference: etcd35, perMille: 1, minSequences: 4, concurrency: 1, generate: authSequence, auth: true},
	{name: "subtrees-3.4", reference: etcd34, perMille: 168, concurrency: roundConcurrency, generate: keySequence},
	{name: "expiry-3.4", reference: etcd34, perMille: 30, concurrency: roundConcurrency, generate: keySequence, expiryPercent: 100},
	{name: "limits", subject: fairlead, flags: limitFlags, check: checkLimits},
	{name: "planted", reference: etcd35, subject: etcd35, generate: keySequence, check: checkPlanted},
}

func (p *part) run(l *launcher, o options, r *report) {
	d := &clusterPair{part: p, seed: o.seed}
	subject := cmp.Or(p.subject, o.subject, p.reference)
	var referenceErr, subjectErr error
	inParallel(func() { d.subject, subjectErr = l.startCluster(subject, max(1, p.members), p.flags) }, func() {
		if p.reference != "" {
			d.reference, referenceErr = l.startCluster(p.reference, max(1, p.members), p.flags)
		}
	})
	if err := cmp.Or(subjectErr, referenceErr); err != nil {
		r.fail(p.name+": failed to start the servers", err.Error())
		return
	}
	servers := slices.Concat(d.reference, d.subject)
	defer stop(servers)
	if d.reference == nil {
		d.reference = d.subject
	}
	switch {
	case p.check != nil:
		p.check(d, r)
	case o.number >= 0:
		d.runSequences(o.number, 1, r)
	default:
		d.runSequences(0, max(p.minSequences, (o.sequences*p.perMille+999)/1000), r)
		if p.endpoints {
			d.runEndpoints(r)
		}
	}
	for _, s := range servers {
		if err := s.exitError(); err != nil {
			r.fail(p.name+": a server died", err.Error())
		}
	}
}

func (d *clusterPair) runSequences(first, count int, r *report) {
	var sum tally
	failures := 0
	// A sequence that was too slow for its TTL is discarded and replaced.
	for next := first; sum.sequences+failures < count && failures < failuresMax && sum.late <= count; {
		concurrency := min(d.part.concurrency, count-sum.sequences-failures)
		for _, o := range d.round(next, concurrency) {
			switch {
			case o.late():
				sum.late++
			case o.difference() < 0:
				sum.add(o.subject)
				r.countCodes(o.subject.codes)
			case failures < failuresMax:
				failures++
				r.fail(fmt.Sprintf("%s: sequence %d differs; to reproduce: ./dev test v2 --seed %d --only %s:%d",
					d.part.name, o.number, d.seed, d.part.name, o.number), d.shrink(o).transcript())
			}
		}
		next += concurrency
	}
	r.addTally(sum)
	if failures == 0 {
		r.check(sum.sequences == count, fmt.Sprintf("%s, as %s: %v", d.part.name, d.part.reference, sum), "the machine is too slow for a TTL of 1 s")
	}
}

func (d *clusterPair) runEndpoints(r *report) {
	title := fmt.Sprintf("%s: members, machines and statistics", d.part.name)
	outcomes, err := d.compareEndpoints()
	if err != nil {
		r.fail(title, err.Error())
		return
	}
	var differences []string
	for _, o := range outcomes {
		if o.difference() >= 0 {
			differences = append(differences, o.transcript())
		}
	}
	r.check(len(differences) == 0, fmt.Sprintf("%s: %d requests, %d differ", title, len(outcomes), len(differences)),
		strings.Join(differences[:min(len(differences), failuresMax)], ""))
}
