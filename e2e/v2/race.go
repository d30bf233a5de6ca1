package main

// Clients that race for one key. The indexes in the subject's answers say in which order it handled them. The reference then gets
// the requests one by one in that order, and must give the same answers.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync"
)

const (
	racers        = 5
	racerRequests = 8
	racedPath     = "/a"
	raceEnd       = "end-of-race"
)

type call struct {
	step
	answer *answer
	seen   uint64 // the prevIndex, if it has one
}

func (c call) wrote() bool { return c.method != "GET" && c.answer.status/100 == 2 }

func (d *duel) race(g *generator) outcome {
	reference, subject := d.sessions(patience)
	stream := plain("GET", "", "wait", "true", "recursive", "true", "stream", "true")
	for _, s := range []*session{reference, subject} {
		s.begin()
		s.do(closingStep, stream)
	}
	var calls []call
	var polled []string
	var raceErr, pollErr error
	both(func() { polled, pollErr = subject.followRace() }, func() {
		calls, raceErr = subject.runRacers(g)
		last := step{id: racers*racerRequests + 1, request: plain("PUT", racedPath, "value", raceEnd)}
		a, err := subject.server.exchange(subject.message(last.request), patience)
		calls, raceErr = append(calls, call{step: last, answer: a}), cmp.Or(raceErr, err)
	})
	if err := cmp.Or(raceErr, pollErr); err != nil {
		subject.giveUp(closingStep, "the race", err)
		return outcome{reference: reference, subject: subject}
	}
	for _, st := range subject.observeInOrder(calls) {
		reference.playStep(st)
	}
	subject.recordEvents(closingStep, "events of a client that polls with waitIndex", polled)
	if polled, pollErr = reference.followRace(); pollErr != nil {
		reference.giveUp(closingStep, "polling", pollErr)
	}
	reference.recordEvents(closingStep, "events of a client that polls with waitIndex", polled)
	both(reference.end, subject.end)
	return outcome{reference: reference, subject: subject}
}

func (s *session) followRace() ([]string, error) {
	return s.follow(racedPath, false, s.base+1, func(event string) bool { return hasValue(event, raceEnd) })
}

func (s *session) runRacers(g *generator) ([]call, error) {
	calls, errs := make([]call, racers*racerRequests), make([]error, racers)
	for i := range calls {
		calls[i].step = g.step(g.raceRequest())
	}
	var group sync.WaitGroup
	for i := range racers {
		group.Go(func() { errs[i] = s.runRacer(calls[i*racerRequests:][:racerRequests]) })
	}
	group.Wait()
	return calls, cmp.Or(errs...)
}

// raceRequest leaves a condition empty: the racer fills in what it saw last.
func (g *generator) raceRequest() request {
	value := fmt.Sprint("v", g.ids+1)
	condition := pick(g, "prevValue", "prevIndex")
	return pick(g,
		plain("GET", racedPath),
		plain("GET", racedPath, "quorum", "true"),
		plain("PUT", racedPath, "value", value),
		plain("PUT", racedPath, "value", value, "prevExist", "false", "ttl", strconv.Itoa(1000*(g.ids+1))),
		plain("PUT", racedPath, "value", value, "prevExist", "true"),
		plain("PUT", racedPath, "refresh", "true", "ttl", strconv.Itoa(1000*(g.ids+1))),
		plain("PUT", racedPath, "value", value, condition, ""),
		plain("PUT", racedPath, "value", value, condition, ""),
		plain("DELETE", racedPath, condition, ""),
		plain("POST", "/queue", "value", value))
}

func (s *session) runRacer(calls []call) (err error) {
	value, index := "none", s.base
	for i := range calls {
		c := &calls[i]
		for j := range c.parameters {
			switch p := &c.parameters[j]; p.name {
			case "prevValue":
				p.value = value
			case "prevIndex":
				p.value, c.seen = strconv.FormatUint(index, 10), index
			}
		}
		if c.answer, err = s.server.exchange(s.message(c.request), s.patience); err != nil {
			return err
		}
		if v, _ := parse(c.answer.body); c.path == racedPath && v.field("node", "value").text != "" {
			value, index = v.field("node", "value").unquoted(), eventIndex(c.answer.body)
		}
	}
	return nil
}

// observeInOrder records the calls as if they had come one by one, and returns them as steps for another server.
func (s *session) observeInOrder(calls []call) (steps []step) {
	place := func(c call) uint64 {
		if c.wrote() {
			return 2 * c.answer.index()
		}
		return 2*c.answer.index() + 1
	}
	slices.SortStableFunc(calls, func(a, b call) int { return cmp.Compare(place(a), place(b)) })
	for i, c := range calls {
		for _, later := range calls[i+1:] {
			if place(later) > place(c) && later.answer.span.to.Before(c.answer.span.from) {
				s.record(c.id, "the order of the race", s.wrong("step %d ended before step %d began, but has a higher index", later.id, c.id))
			}
		}
		if c.seen != 0 {
			seen := reference{kind: writeOfStep, n: -1}
			if w := s.writeAt(c.seen); w != nil {
				seen.n = w.step
			}
			c.parameters[len(c.parameters)-1].index = &seen
		}
		s.observe(c.id, c.request, s.message(c.request), c.answer)
		steps = append(steps, c.step)
	}
	return steps
}
