package main

// The parts of a run. Each has servers of its own, and all run at the same time.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const (
	// A sequence writes fewer than 50 events; see duel.round.
	roundWidth = 20
	// A part ends after so many sequences that differ.
	failuresMax = 3
)

type part struct {
	name      string
	reference serverKind
	members   int // 1 if not given
	flags     []string

	perMille      int // its share of the sequences
	least         int
	width         int                     // sequences at a time
	generate      func(*generator) []step // nil: races
	root          bool                    // a sequence has the whole tree, not a subtree
	auth          bool
	expiryPercent int // of the sequences wait for an expiry
	pages         bool

	check   func(*duel, *report) // instead of sequences
	subject serverKind           // if it is always the same
}

var parts = []*part{
	{name: "subtrees", reference: etcd35, perMille: 591, width: roundWidth, generate: keySequence},
	{name: "expiry", reference: etcd35, perMille: 40, width: roundWidth, generate: keySequence, expiryPercent: 100},
	{name: "root", reference: etcd35, perMille: 60, width: 1, generate: keySequence, root: true, expiryPercent: 2, pages: true,
		flags: []string{"--cors", allowedOrigin}},
	{name: "races", reference: etcd35, perMille: 60, width: 4},
	{name: "cluster", reference: etcd35, perMille: 50, width: roundWidth, generate: keySequence, pages: true, members: 3,
		flags: []string{"--strict-reconfig-check=false", "--election-timeout=5000"}},
	{name: "auth", reference: etcd35, perMille: 1, least: 4, width: 1, generate: authSequence, auth: true},
	{name: "subtrees-3.4", reference: etcd34, perMille: 168, width: roundWidth, generate: keySequence},
	{name: "expiry-3.4", reference: etcd34, perMille: 30, width: roundWidth, generate: keySequence, expiryPercent: 100},
	{name: "limits", subject: fairlead, flags: limitFlags, check: checkLimits},
	{name: "planted", reference: etcd35, subject: etcd35, generate: keySequence, check: checkPlanted},
}

func (p *part) run(l *lab, o options, r *report) {
	d := &duel{part: p, seed: o.seed}
	subject := cmp.Or(p.subject, o.subject, p.reference)
	var referenceErr, subjectErr error
	both(func() { d.subject, subjectErr = l.startCluster(subject, max(1, p.members), p.flags) }, func() {
		if p.reference != "" {
			d.reference, referenceErr = l.startCluster(p.reference, max(1, p.members), p.flags)
		}
	})
	if err := cmp.Or(subjectErr, referenceErr); err != nil {
		r.fail(p.name+": the servers do not start", err.Error())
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
		d.runSequences(0, max(p.least, (o.sequences*p.perMille+999)/1000), r)
		if p.pages {
			d.runPages(r)
		}
	}
	for _, s := range servers {
		if err := s.death(); err != nil {
			r.fail(p.name+": a server died", err.Error())
		}
	}
}

func (d *duel) runSequences(first, count int, r *report) {
	var sum tally
	failures := 0
	// A late sequence does not count, and another one takes its place.
	for next := first; sum.sequences+failures < count && failures < failuresMax && sum.late <= count; {
		width := min(d.part.width, count-sum.sequences-failures)
		for _, o := range d.round(next, width) {
			switch {
			case o.late():
				sum.late++
			case o.difference() < 0:
				sum.add(o.subject)
				r.countCodes(o.subject.codes)
			case failures < failuresMax:
				failures++
				r.fail(fmt.Sprintf("%s: sequence %d differs; again: ./dev test v2 --seed %d --only %s:%d",
					d.part.name, o.number, d.seed, d.part.name, o.number), d.shorten(o).transcript())
			}
		}
		next += width
	}
	r.addTally(sum)
	if failures == 0 {
		r.check(sum.sequences == count, fmt.Sprintf("%s, as %s: %v", d.part.name, d.part.reference, sum), "the machine is too slow for a TTL of 1 s")
	}
}

func (d *duel) runPages(r *report) {
	title := fmt.Sprintf("%s: members, machines and statistics", d.part.name)
	outcomes, err := d.comparePages()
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
