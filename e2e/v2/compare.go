package main

// This file runs sequences on two servers, compares the transcripts, and minimizes failing sequences.

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	requestTimeout = time.Minute
	// Missing responses are expected while a failing sequence is minimized.
	shrinkRequestTimeout = 5 * time.Second
	shrinkTimeLimit      = 30 * time.Second
	attemptsWhenLate     = 4
)

// clusterPair holds the reference cluster and the cluster under test. Requests go to the first member of each.
type clusterPair struct {
	part               *part
	seed               uint64
	reference, subject []*server
	subtrees           atomic.Int64
}

type outcome struct {
	number             int
	steps              []step
	reference, subject *session
}

func (d *clusterPair) generator(number int) *generator {
	hash := fnv.New64a()
	fmt.Fprint(hash, d.part.name, ":", number)
	return &generator{Rand: rand.New(rand.NewPCG(d.seed, hash.Sum64())), part: d.part, values: map[string]string{}}
}

func (d *clusterPair) sessions(timeout time.Duration) (reference, subject *session) {
	// Names have a fixed length because, in etcd's event history, deleting /s1 also notifies a watcher of /s10.
	subtree := fmt.Sprintf("/s%07d", d.subtrees.Add(1))
	if d.part.root {
		subtree = ""
	}
	on := func(s *server) *session {
		return &session{server: s, subtree: subtree, exclusive: d.part.root, timeout: timeout, withAuth: d.part.auth,
			skipDirectoryUpdates: d.part.reference == etcd35}
	}
	return on(d.reference[0]), on(d.subject[0])
}

func (d *clusterPair) runSteps(steps []step, timeout time.Duration) outcome {
	o := outcome{steps: steps}
	for range attemptsWhenLate {
		o.reference, o.subject = d.sessions(timeout)
		inParallel(func() { o.reference.runSteps(steps) }, func() { o.subject.runSteps(steps) })
		if !o.late() {
			break
		}
	}
	return o
}

func inParallel(first, second func()) {
	var group sync.WaitGroup
	group.Go(first)
	second()
	group.Wait()
}

// round runs sequences concurrently. Together they write fewer events than the history holds, so a waitIndex is never
// cleared on only one server.
func (d *clusterPair) round(first, count int) []outcome {
	outcomes := make([]outcome, count)
	var group sync.WaitGroup
	for i := range outcomes {
		group.Go(func() {
			if g := d.generator(first + i); d.part.generate != nil {
				outcomes[i] = d.runSteps(d.part.generate(g), requestTimeout)
			} else {
				outcomes[i] = d.race(g)
			}
			outcomes[i].number = first + i
		})
	}
	group.Wait()
	return outcomes
}

func (o outcome) late() bool { return o.reference.late || o.subject.late }

// difference returns the index of the first line that differs, or -1.
func (o outcome) difference() int {
	if o.late() {
		return -1
	}
	got, want := o.subject.lines, o.reference.lines
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i].response != want[i].response || got[i].invalid || want[i].invalid {
			return i
		}
	}
	return -1
}

func (s *session) lineAt(i int) line {
	if i >= len(s.lines) {
		return line{response: "(the transcript has ended)"}
	}
	return s.lines[i]
}

// shrink removes steps for as long as the same step still fails.
func (d *clusterPair) shrink(o outcome) outcome {
	failedStep, begin := o.subject.lineAt(o.difference()).step, time.Now()
	for size := len(o.steps) / 2; size > 0; size /= 2 {
		for end := len(o.steps); end > 0 && time.Since(begin) < shrinkTimeLimit; end -= size {
			shorter := d.runSteps(slices.Delete(slices.Clone(o.steps), max(0, end-size), end), shrinkRequestTimeout)
			if at := shorter.difference(); at >= 0 && shorter.subject.lineAt(at).step == failedStep {
				shorter.number, o = o.number, shorter
			}
		}
	}
	return o
}

// transcript formats the requests up to the first difference, followed by both responses.
func (o outcome) transcript() string {
	var out strings.Builder
	at := o.difference()
	for i, l := range o.subject.lines[:min(at, len(o.subject.lines))] {
		status, _, _ := strings.Cut(l.response, "\n")
		if l.step != internalStep || strings.HasPrefix(status, "2") && !strings.HasPrefix(l.description, "GET") || i+1 == at && l.invalid {
			fmt.Fprintf(&out, "%3d  %s  ->  %s\n", l.step, abbreviate(l.description, 0), abbreviate(status, 0))
		}
	}
	got, want := o.subject.lineAt(at), o.reference.lineAt(at)
	fmt.Fprintf(&out, "%3d  %s\n", got.step, abbreviate(got.description, 0))
	out.WriteString(onlyIn(want.response, got.response, "expected ("+string(o.reference.server.kind)+")"))
	out.WriteString(onlyIn(got.response, want.response, "got ("+string(o.subject.server.kind)+")"))
	return out.String()
}

// onlyIn formats a response, omitting the headers that it shares with the other response.
func onlyIn(response, other, label string) string {
	out := "     " + label + ":\n"
	others := strings.SplitAfter(other, "\n")
	for i, text := range strings.SplitAfter(response, "\n") {
		if text == "" || i > 0 && text[0] != '{' && slices.Contains(others, text) {
			continue
		}
		common := 0
		for _, candidate := range others {
			n := 0
			for n < len(text) && n < len(candidate) && text[n] == candidate[n] {
				n++
			}
			common = max(common, n)
		}
		if !strings.HasSuffix(text, "\n") {
			text += " (no newline)"
		}
		out += "       " + abbreviate(strings.TrimSuffix(text, "\n"), common) + "\n"
	}
	return out
}

// abbreviate shortens and escapes text for printing. It preserves the text around offset `keep`.
func abbreviate(text string, keep int) string {
	const width = 200
	if keep = min(keep, len(text)); keep > 2*width {
		text = text[:width/2] + " ... " + text[keep-width/2:]
	}
	if len(text) > 3*width {
		text = text[:2*width+width/2] + " ... " + text[len(text)-width/2:]
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return strconv.QuoteToASCII(text)
	}
	return text
}
