package main

// A session plays one sequence on one server and keeps its transcript.

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	closingStep = 0 // the id of what the session itself sends after a sequence
	// Shorter TTLs are awaited. Longer ones outlast any sequence.
	shortTTL = 10 * time.Second
)

type line struct {
	step          int
	asked, answer string
	wrong         bool
}

type write struct {
	index  uint64
	name   string
	step   int
	span   span
	ttl    uint64
	hasTTL bool
}

type session struct {
	server   *server
	subtree  string // empty: the sequence has the root
	alone    bool   // nobody else writes, so that indexes can be compared exactly
	patience time.Duration
	// etcd 3.5.33 answers an update of a directory with an internal error.
	skipDirectoryUpdates bool
	withAuth             bool

	base, highest uint64 // the tree's index at the start; the highest one seen since
	writes        []write
	lastWrites    map[string]uint64
	expirations   map[int64]uint64
	inOrder       string
	watchers      []*watcher

	lines    []line
	codes    []string // of errors, and the actions of other answers
	requests int
	events   int
	expiries int
	marked   bool // the line being made has a mark of wrong()
	broken   bool // the server did not answer
	late     bool // the machine was too slow for a short TTL, so the transcript says nothing
}

func (s *session) begin() {
	s.lastWrites, s.expirations, s.inOrder = map[string]uint64{}, map[int64]uint64{}, "/a"
	if a := s.quietly(plain("GET", "/absent")); a != nil {
		s.base, s.highest = a.index(), a.index()
	}
}

func (s *session) play(steps []step) {
	s.begin()
	for _, st := range steps {
		s.playStep(st)
	}
	s.end()
}

func (s *session) end() {
	if s.withAuth {
		s.resetAuth()
	}
	for _, path := range []string{"", "/_h", "/a/_h"} {
		s.do(closingStep, plain("GET", path, "recursive", "true", "sorted", "true"))
	}
	s.clear()
	for i, w := range s.watchers {
		s.finish(w, fmt.Sprint("end-", i))
	}
}

// clear removes all that the sequence wrote.
func (s *session) clear() {
	paths := []string{""}
	if s.subtree == "" {
		paths = []string{"/_h"}
		if a := s.quietly(plain("GET", "", "sorted", "true")); a != nil {
			listing, _ := parse(a.body)
			for _, node := range listing.field("node", "nodes").items {
				paths = append(paths, node.field("key").unquoted())
			}
		}
	}
	for _, path := range paths {
		s.do(closingStep, plain("DELETE", path, "recursive", "true"))
	}
}

func (s *session) playStep(st step) {
	if s.skipDirectoryUpdates && s.mayUpdateDirectory(st.request) {
		s.do(st.id, plain("HEAD", st.path))
		return
	}
	a := s.do(st.id, st.request)
	if a == nil || a.status/100 != 2 || st.method != "PUT" && st.method != "POST" || !strings.Contains(a.body, `"expiration"`) {
		return
	}
	v, _ := parse(a.body)
	end, err := time.Parse(time.RFC3339Nano, v.field("node", "expiration").unquoted())
	if err != nil || end.After(a.span.to.Add(shortTTL)) {
		return
	}
	path := st.path
	if st.method == "POST" {
		path = s.inOrder
	}
	for _, inner := range st.meanwhile {
		s.playStep(inner)
	}
	if len(st.meanwhile) > 0 && time.Now().After(end.Add(-clockSlack)) {
		s.late = true
	}
	if !st.saved && !s.late {
		s.awaitExpiry(st.id, path, a.span.from, end)
	}
}

func (s *session) mayUpdateDirectory(r request) bool {
	if r.method != "PUT" {
		return false
	}
	m := s.message(r)
	if !m.flag("prevExist") || m.form.Get("value") != "" || m.form.Get("prevValue") != "" || m.number("prevIndex") != 0 {
		return false
	}
	a := s.quietly(plain("GET", r.path))
	if a == nil || a.status == 401 {
		return true
	}
	v, _ := parse(a.body)
	return v.field("node", "dir").text == "true" && v.field("node", "key").text != ""
}

// quietly sends a request that is no part of the transcript. It returns nil if there is no answer.
func (s *session) quietly(r request) *answer {
	return s.send(closingStep, r, s.message(r))
}

func (s *session) send(id int, r request, m *message) *answer {
	if s.broken {
		return nil
	}
	a, err := s.server.exchange(m, s.patience)
	if err != nil {
		s.giveUp(id, s.describe(r, m), err)
		return nil
	}
	return a
}

func (s *session) giveUp(id int, asked string, err error) {
	s.record(id, asked, s.wrong("no answer: %v", err))
	s.broken = true
}

// do sends a request and records its answer. It returns nil if there is none.
func (s *session) do(id int, r request) *answer {
	m := s.message(r)
	a := s.send(id, r, m)
	if a != nil {
		s.observe(id, r, m, a)
	}
	return a
}

func (s *session) observe(id int, r request, m *message, a *answer) {
	s.requests++
	asked := s.describe(r, m)
	wrote := m.onKeys() && m.writes() && a.status/100 == 2
	if wrote {
		s.noteWrite(write{index: a.index(), step: id, span: a.span, ttl: m.number("ttl"), hasTTL: m.form.Get("ttl") != ""})
		path := r.path
		if path == lastInOrder {
			path = s.inOrder
		}
		if m.method == "POST" {
			s.inOrder = fmt.Sprintf("%s/%020d", strings.TrimSuffix(path, "/"), a.index())
			s.lastWrites[lastInOrder] = a.index()
		} else {
			s.lastWrites[r.path] = a.index()
		}
	}
	s.record(id, asked, s.normalHead(m, a, wrote)+s.normalBody(m, a))
	if a.pending != nil {
		s.beginWatch(id, asked, r, m, a)
	}
}

func (s *session) noteWrite(w write) {
	w.name = fmt.Sprint("@", w.step)
	if w.step == closingStep || slices.ContainsFunc(s.writes, func(earlier write) bool { return earlier.step == w.step }) {
		w.name += fmt.Sprint(".", len(s.writes))
	}
	s.writes = append(s.writes, w)
}

func (s *session) record(id int, asked, answer string) {
	s.lines = append(s.lines, line{step: id, asked: asked, answer: answer, wrong: s.marked})
	s.marked = false
}

func (s *session) writeAt(index uint64) *write {
	for i := range s.writes {
		if s.writes[i].index == index {
			return &s.writes[i]
		}
	}
	return nil
}

func (s *session) lastIndex() uint64 {
	if len(s.writes) == 0 {
		return s.base
	}
	return s.writes[len(s.writes)-1].index
}

// resolve gives the index that a reference means here, and its name. Without such a write it is the index of the start.
func (s *session) resolve(r reference) (uint64, string) {
	var index uint64
	switch r.kind {
	case historyEdge:
		return s.lastIndex() - (historyEvents - 1) + uint64(r.delta), fmt.Sprintf("oldest%+d", r.delta)
	case lastWriteOf:
		index = s.lastWrites[r.path]
	case recentWrite:
		if r.n < len(s.writes) {
			index = s.writes[len(s.writes)-1-r.n].index
		}
	case writeOfStep:
		if at := slices.IndexFunc(s.writes, func(w write) bool { return w.step == r.n }); at >= 0 {
			index = s.writes[at].index
		}
	}
	if index == 0 {
		if r.kind == recentWrite { // a waitIndex, which must not reach the events of earlier sequences
			return s.base + 1, "start+1"
		}
		return s.base, "start"
	}
	if r.delta == 0 {
		return index, s.name(index)
	}
	return index + uint64(r.delta), fmt.Sprintf("%s%+d", s.name(index), r.delta)
}
