package main

// Watchers stay open while their sequence goes on. At its end a last write to each one's own path wakes it. So what it got is
// known without waiting for a silence.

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
	asked, path       string
	recursive, stream bool
	from              uint64 // waitIndex
	opened            uint64 // the sequence's last write before it
	replayed          bool   // its events up to `opened` are fetched one by one
	connection        *connection
}

func (s *session) beginWatch(id int, asked string, r request, m *message, a *answer) {
	w := &watcher{step: id, asked: asked, path: r.path, recursive: m.flag("recursive"), stream: m.flag("stream"),
		from: m.number("waitIndex"), opened: s.lastIndex(), connection: a.pending}
	if w.path == lastInOrder {
		w.path = s.inOrder
	}
	// etcd's stream is silent after an event from history. Fairlead's must be what etcd's history and a new stream say together.
	if w.stream && w.from != 0 && w.from <= w.opened && s.server.kind != fairlead {
		w.connection.close()
		a = s.quietly(plain("GET", w.path, "wait", "true", "stream", "true", "recursive", strconv.FormatBool(w.recursive)))
		if a == nil || a.pending == nil {
			return
		}
		w.connection, w.replayed = a.pending, true
	}
	s.watchers = append(s.watchers, w)
}

// finish wakes a watcher by a write of the value `last`, and records all that it got.
func (s *session) finish(w *watcher, last string) {
	atRoot := s.subtree == "" && (w.path == "" || w.path == "/")
	silent := atRoot && !w.recursive || w.path == untouchedPath || w.from > s.highest+reachableIndexes
	path := w.path
	if atRoot || silent {
		path = "/a"
	}
	for !silent && s.alone && s.lastIndex()+1 < w.from {
		if a := s.do(closingStep, plain("PUT", path, "value", "early")); a == nil || a.status/100 != 2 {
			break
		}
	}
	s.do(closingStep, plain("PUT", path, "value", last))
	if s.broken || s.late {
		w.connection.close()
		return
	}
	if events, err := s.eventsOf(w, last, silent); err != nil {
		s.giveUp(w.step, "events of "+w.asked, err)
	} else {
		s.recordEvents(w.step, "events of "+w.asked, events)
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
		event, err := w.connection.readRest(s.patience)
		return []string{event}, err
	}
	defer w.connection.close()
	if w.replayed {
		events, err = s.replay(w)
	}
	for err == nil && (len(events) == 0 || !hasValue(events[len(events)-1], last)) {
		var event string
		event, err = w.connection.readLine(s.patience)
		events = append(events, event)
	}
	if s.server.kind != fairlead { // etcd sends a delete or expiry twice
		events = slices.Compact(events)
	}
	return events, err
}

// replay gives what a stream gets from history. The first event is etcd's own. Of the later ones it gets only those that a new
// event would bring too: the history also shows hidden keys, and takes /a for a parent of /ab.
func (s *session) replay(w *watcher) ([]string, error) {
	events, err := s.follow(w.path, w.recursive, w.from, func(event string) bool { return eventIndex(event) > w.opened })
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

// follow polls with waitIndex, as clients do, up to and including the event for which isLast holds. It does not change s.
func (s *session) follow(path string, recursive bool, from uint64, isLast func(string) bool) (events []string, err error) {
	for {
		r := plain("GET", path, "wait", "true", "waitIndex", strconv.FormatUint(from, 10), "recursive", strconv.FormatBool(recursive))
		a, err := s.server.exchange(s.message(r), s.patience)
		if err == nil && a.pending != nil {
			a.body, err = a.pending.readRest(s.patience)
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

func (s *session) recordEvents(id int, asked string, events []string) {
	var text strings.Builder
	for _, event := range events {
		if event != "" {
			s.events++
			text.WriteString(s.normalEvent(event))
		}
	}
	s.record(id, asked, text.String())
}

// awaitExpiry holds the sequence until the node is gone, so that both servers expire it between the same two steps.
func (s *session) awaitExpiry(id int, path string, written, end time.Time) {
	asked := s.withoutInOrderNames("the expiry of " + s.target(path))
	events, err := s.follow(path, false, s.lastIndex()+1, func(string) bool { return true })
	if err != nil {
		s.giveUp(id, asked, err)
		return
	}
	now, index := time.Now(), eventIndex(events[0])
	if now.Before(end) || index <= s.highest {
		s.record(id, asked, s.wrong("%v before its time, at index %d after %d", end.Sub(now), index, s.highest)+events[0])
		return
	}
	s.highest = index
	s.expiries++
	s.noteWrite(write{index: index, step: id, span: span{written, now}})
	s.recordEvents(id, asked, events)
}
