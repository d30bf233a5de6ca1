package main

// Watchers stay open until their sequence ends. A final write to each watched path then marks the end of its events, so
// the test does not need to wait for a timeout.

import (
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A waitIndex further ahead is never reached.
const reachableIndexes = 10

type watcher struct {
	step              int
	description, path string
	recursive, stream bool
	from              uint64 // waitIndex
	opened            uint64 // index of the sequence's last write before the watch was opened
	replayed          bool   // its events up to `opened` are fetched one by one
	connection        *connection
}

func (s *session) beginWatch(id int, description string, r request, m *message, a *response) {
	w := &watcher{step: id, description: description, path: r.path, recursive: m.flag("recursive"), stream: m.flag("stream"),
		from: m.number("waitIndex"), opened: s.lastIndex(), connection: a.pending}
	if w.path == lastInOrder {
		w.path = s.inOrder
	}
	// etcd's stream stalls after an event from history, so the expected events combine its history with a new stream.
	if w.stream && w.from != 0 && w.from <= w.opened && s.server.kind != fairlead {
		w.connection.close()
		a = s.sendUnrecorded(newRequest("GET", w.path, "wait", "true", "stream", "true", "recursive", strconv.FormatBool(w.recursive)))
		if a == nil || a.pending == nil {
			return
		}
		w.connection, w.replayed = a.pending, true
	}
	s.watchers = append(s.watchers, w)
}

// finish writes the sentinel value `last` and records all events that the watcher received.
func (s *session) finish(w *watcher, last string) {
	atRoot := s.subtree == "" && (w.path == "" || w.path == "/")
	silent := atRoot && !w.recursive || w.path == untouchedPath || w.from > s.highest+reachableIndexes
	path := w.path
	if atRoot || silent {
		path = "/a"
	}
	for !silent && s.exclusive && s.lastIndex()+1 < w.from {
		if a := s.do(internalStep, newRequest("PUT", path, "value", "early")); a == nil || a.status/100 != 2 {
			break
		}
	}
	s.do(internalStep, newRequest("PUT", path, "value", last))
	if s.broken || s.late {
		w.connection.close()
		return
	}
	if events, err := s.eventsOf(w, last, silent); err != nil {
		s.abort(w.step, "events of "+w.description, err)
	} else {
		s.recordEvents(w.step, "events of "+w.description, events)
	}
	s.clear()
}

func (s *session) eventsOf(w *watcher, last string, silent bool) (events []string, err error) {
	if silent {
		defer w.connection.close()
		event, _ := w.connection.readLine(time.Millisecond)
		return []string{event}, nil
	}
	if !w.stream {
		event, err := w.connection.readRest(s.timeout)
		return []string{event}, err
	}
	defer w.connection.close()
	if w.replayed {
		events, err = s.replay(w)
	}
	for err == nil && (len(events) == 0 || !hasValue(events[len(events)-1], last)) {
		var event string
		event, err = w.connection.readLine(s.timeout)
		events = append(events, event)
	}
	if s.server.kind != fairlead { // etcd sends a delete or expiry twice
		events = slices.Compact(events)
	}
	return events, err
}

// replay returns the events that a stream should receive from history. It keeps etcd's first event and filters the rest
// as a live watch would, because etcd's history includes hidden keys and treats /a as a parent of /ab.
func (s *session) replay(w *watcher) ([]string, error) {
	events, err := s.poll(w.path, w.recursive, w.from, func(event string) bool { return eventIndex(event) > w.opened })
	if err != nil || len(events) == 1 {
		return nil, err
	}
	watched, _ := url.PathUnescape(s.subtree + w.path)
	watched = strings.TrimSuffix(path.Clean("/"+string([]rune(watched))), "/") + "/"
	later := slices.DeleteFunc(events[1:len(events)-1], func(event string) bool {
		v, _ := parse(event)
		key := v.field("node", "key").unquoted() + "/"
		if below, ok := strings.CutPrefix(key, watched); ok {
			return strings.Contains("/"+below, "/_")
		}
		return !strings.HasPrefix(watched, key)
	})
	return events[:1+len(later)], nil
}

func hasValue(event, text string) bool { return strings.Contains(event, `"value":"`+text+`"`) }

// poll long-polls with waitIndex, up to and including the event for which isLast returns true. It does not modify s.
func (s *session) poll(path string, recursive bool, from uint64, isLast func(string) bool) (events []string, err error) {
	for {
		r := newRequest("GET", path, "wait", "true", "waitIndex", strconv.FormatUint(from, 10), "recursive", strconv.FormatBool(recursive))
		a, err := s.server.roundTrip(s.message(r), s.timeout)
		if err == nil && a.pending != nil {
			a.body, err = a.pending.readRest(s.timeout)
		}
		if err != nil {
			return nil, err
		}
		events = append(events, a.body)
		if isLast(a.body) || eventIndex(a.body) < from {
			return events, nil
		}
		from = eventIndex(a.body) + 1
	}
}

func (s *session) recordEvents(id int, description string, events []string) {
	var text strings.Builder
	for _, event := range events {
		if event != "" {
			s.events++
			text.WriteString(s.normalizeEvent(event))
		}
	}
	s.record(id, description, text.String())
}

// awaitExpiry blocks until the node expires, so that both servers expire it between the same two steps.
func (s *session) awaitExpiry(id int, path string, written, end time.Time) {
	description := s.withoutInOrderNames("the expiry of " + s.target(path))
	events, err := s.poll(path, false, s.lastIndex()+1, func(string) bool { return true })
	if err != nil {
		s.abort(id, description, err)
		return
	}
	now, index := time.Now(), eventIndex(events[0])
	if now.Before(end) || index <= s.highest {
		s.record(id, description, s.invalid("expired %v early, at index %d after %d", end.Sub(now), index, s.highest)+events[0])
		return
	}
	s.highest = index
	s.expiries++
	s.recordWrite(write{index: index, step: id, span: span{written, now}})
	s.recordEvents(id, description, events)
}
