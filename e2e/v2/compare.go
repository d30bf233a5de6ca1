package main

// Plays sequences on two servers, compares the transcripts, and shortens a sequence that differs.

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
	patience = time.Minute
	// While a failure is shortened, a missing answer is no surprise.
	shorteningPatience = 5 * time.Second
	shorteningTime     = 30 * time.Second
	attemptsWhenLate   = 4
)

// duel is one part's two clusters. Sequences talk to the first member of each.
type duel struct {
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

func (d *duel) generator(number int) *generator {
	hash := fnv.New64a()
	fmt.Fprint(hash, d.part.name, ":", number)
	return &generator{Rand: rand.New(rand.NewPCG(d.seed, hash.Sum64())), part: d.part, values: map[string]string{}}
}

func (d *duel) sessions(patience time.Duration) (reference, subject *session) {
	// All of one length: in etcd's history, the deletion of /s1 also wakes a watcher of /s10.
	subtree := fmt.Sprintf("/s%07d", d.subtrees.Add(1))
	if d.part.root {
		subtree = ""
	}
	on := func(s *server) *session {
		return &session{server: s, subtree: subtree, alone: d.part.root, patience: patience, withAuth: d.part.auth,
			skipDirectoryUpdates: d.part.reference == etcd35}
	}
	return on(d.reference[0]), on(d.subject[0])
}

func (d *duel) play(steps []step, patience time.Duration) outcome {
	o := outcome{steps: steps}
	for range attemptsWhenLate {
		o.reference, o.subject = d.sessions(patience)
		both(func() { o.reference.play(steps) }, func() { o.subject.play(steps) })
		if !o.late() {
			break
		}
	}
	return o
}

func both(first, second func()) {
	var group sync.WaitGroup
	group.Go(first)
	second()
	group.Wait()
}

// round plays sequences at the same time. Together they write fewer events than the history holds, so that no waitIndex is
// cleared on one server only.
func (d *duel) round(first, count int) []outcome {
	outcomes := make([]outcome, count)
	var group sync.WaitGroup
	for i := range outcomes {
		group.Go(func() {
			if g := d.generator(first + i); d.part.generate != nil {
				outcomes[i] = d.play(d.part.generate(g), patience)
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

// difference is the place of the first line that differs, or -1.
func (o outcome) difference() int {
	if o.late() {
		return -1
	}
	ours, theirs := o.subject.lines, o.reference.lines
	for i := range max(len(ours), len(theirs)) {
		if i >= len(ours) || i >= len(theirs) || ours[i].answer != theirs[i].answer || ours[i].wrong || theirs[i].wrong {
			return i
		}
	}
	return -1
}

func (s *session) lineAt(i int) line {
	if i >= len(s.lines) {
		return line{answer: "(the transcript has ended)"}
	}
	return s.lines[i]
}

// shorten leaves out steps for as long as the same step still differs.
func (d *duel) shorten(o outcome) outcome {
	culprit, begin := o.subject.lineAt(o.difference()).step, time.Now()
	for size := len(o.steps) / 2; size > 0; size /= 2 {
		for end := len(o.steps); end > 0 && time.Since(begin) < shorteningTime; end -= size {
			shorter := d.play(slices.Delete(slices.Clone(o.steps), max(0, end-size), end), shorteningPatience)
			if at := shorter.difference(); at >= 0 && shorter.subject.lineAt(at).step == culprit {
				shorter.number, o = o.number, shorter
			}
		}
	}
	return o
}

// transcript shows the requests up to the difference, and both answers there.
func (o outcome) transcript() string {
	var out strings.Builder
	at := o.difference()
	for i, l := range o.subject.lines[:min(at, len(o.subject.lines))] {
		status, _, _ := strings.Cut(l.answer, "\n")
		if l.step != closingStep || strings.HasPrefix(status, "2") && !strings.HasPrefix(l.asked, "GET") || i+1 == at && l.wrong {
			fmt.Fprintf(&out, "%3d  %s  ->  %s\n", l.step, abridged(l.asked, 0), abridged(status, 0))
		}
	}
	ours, theirs := o.subject.lineAt(at), o.reference.lineAt(at)
	fmt.Fprintf(&out, "%3d  %s\n", ours.step, abridged(ours.asked, 0))
	out.WriteString(onlyIn(theirs.answer, ours.answer, "expected ("+string(o.reference.server.kind)+")"))
	out.WriteString(onlyIn(ours.answer, theirs.answer, "got ("+string(o.subject.server.kind)+")"))
	return out.String()
}

// onlyIn shows an answer without the headers that the other one has too.
func onlyIn(answer, other, label string) string {
	out := "     " + label + ":\n"
	others := strings.SplitAfter(other, "\n")
	for i, text := range strings.SplitAfter(answer, "\n") {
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
		out += "       " + abridged(strings.TrimSuffix(text, "\n"), common) + "\n"
	}
	return out
}

// abridged is printable, and keeps what is around the place `keep`.
func abridged(text string, keep int) string {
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
