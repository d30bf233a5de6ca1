package main

// A session runs one sequence on one server and records a transcript.

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	internalStep = 0 // step ID of setup and cleanup requests
	// Shorter TTLs are awaited. Longer ones outlast any sequence.
	shortTTL = 10 * time.Second
)

type line struct {
	step                  int
	description, response string
	invalid               bool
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
	server    *server
	subtree   string // empty if the sequence uses the root
	exclusive bool   // there are no other writers, so indexes can be compared exactly
	timeout   time.Duration
	// etcd 3.5.33 returns an internal error for directory updates.
	skipDirectoryUpdates bool
	withAuth             bool

	base, highest uint64 // the tree's index at the start; the highest one seen since
	writes        []write
	lastWrites    map[string]uint64
	expirations   map[int64]uint64
	inOrder       string
	watchers      []*watcher

	lines         []line
	codes         []string // error codes, and the actions of successful responses
	requests      int
	events        int
	expiries      int
	markedInvalid bool // invalid() was called for the current line
	broken        bool // the server did not respond
	late          bool // the machine was too slow for a short TTL, so the transcript is inconclusive
}

func (s *session) begin() {
	s.lastWrites, s.expirations, s.inOrder = map[string]uint64{}, map[int64]uint64{}, "/a"
	if a := s.sendUnrecorded(newRequest("GET", "/absent")); a != nil {
		s.base, s.highest = a.index(), a.index()
	}
}

func (s *session) runSteps(steps []step) {
	s.begin()
	for _, st := range steps {
		s.runStep(st)
	}
	s.end()
}

func (s *session) end() {
	if s.withAuth {
		s.resetAuth()
	}
	for _, path := range []string{"", "/_h", "/a/_h"} {
		s.do(internalStep, newRequest("GET", path, "recursive", "true", "sorted", "true"))
	}
	s.clear()
	for i, w := range s.watchers {
		s.finish(w, fmt.Sprint("end-", i))
	}
}

// clear deletes all keys that the sequence wrote.
func (s *session) clear() {
	paths := []string{""}
	if s.subtree == "" {
		paths = []string{"/_h"}
		if a := s.sendUnrecorded(newRequest("GET", "", "sorted", "true")); a != nil {
			listing, _ := parse(a.body)
			for _, node := range listing.field("node", "nodes").items {
				paths = append(paths, node.field("key").unquoted())
			}
		}
	}
	for _, path := range paths {
		s.do(internalStep, newRequest("DELETE", path, "recursive", "true"))
	}
}

func (s *session) runStep(st step) {
	if s.skipDirectoryUpdates && s.mayUpdateDirectory(st.request) {
		s.do(st.id, newRequest("HEAD", st.path))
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
	for _, inner := range st.beforeExpiry {
		s.runStep(inner)
	}
	if len(st.beforeExpiry) > 0 && time.Now().After(end.Add(-clockSlack)) {
		s.late = true
	}
	if !st.cancelsExpiry && !s.late {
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
	a := s.sendUnrecorded(newRequest("GET", r.path))
	if a == nil || a.status == 401 {
		return true
	}
	v, _ := parse(a.body)
	return v.field("node", "dir").text == "true" && v.field("node", "key").text != ""
}

// sendUnrecorded sends a request without adding it to the transcript. It returns nil if there is no response.
func (s *session) sendUnrecorded(r request) *response {
	return s.send(internalStep, r, s.message(r))
}

func (s *session) send(id int, r request, m *message) *response {
	if s.broken {
		return nil
	}
	a, err := s.server.roundTrip(m, s.timeout)
	if err != nil {
		s.abort(id, s.describe(r, m), err)
		return nil
	}
	return a
}

func (s *session) abort(id int, description string, err error) {
	s.record(id, description, s.invalid("no response: %v", err))
	s.broken = true
}

// do sends a request and records the response. It returns nil if there is none.
func (s *session) do(id int, r request) *response {
	m := s.message(r)
	a := s.send(id, r, m)
	if a != nil {
		s.observe(id, r, m, a)
	}
	return a
}

func (s *session) observe(id int, r request, m *message, a *response) {
	s.requests++
	description := s.describe(r, m)
	wrote := m.onKeys() && m.writes() && a.status/100 == 2
	if wrote {
		s.recordWrite(write{index: a.index(), step: id, span: a.span, ttl: m.number("ttl"), hasTTL: m.form.Get("ttl") != ""})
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
	s.record(id, description, s.normalizeHead(m, a, wrote)+s.normalizeBody(m, a))
	if a.pending != nil {
		s.beginWatch(id, description, r, m, a)
	}
}

func (s *session) recordWrite(w write) {
	w.name = fmt.Sprint("@", w.step)
	if w.step == internalStep || slices.ContainsFunc(s.writes, func(earlier write) bool { return earlier.step == w.step }) {
		w.name += fmt.Sprint(".", len(s.writes))
	}
	s.writes = append(s.writes, w)
}

func (s *session) record(id int, description, response string) {
	s.lines = append(s.lines, line{step: id, description: description, response: response, invalid: s.markedInvalid})
	s.markedInvalid = false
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

// resolve returns the index and name of a reference on this server, or the initial index if there is no such write.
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
