package main

// This file runs concurrent clients on one key of the server under test. The indexes in its responses determine a
// serial order. The reference receives the requests in that order and must return the same responses.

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
	response *response
	seen     uint64 // the prevIndex, if it has one
}

func (c call) wrote() bool { return c.method != "GET" && c.response.status/100 == 2 }

func (d *clusterPair) race(g *generator) outcome {
	reference, subject := d.sessions(requestTimeout)
	stream := newRequest("GET", "", "wait", "true", "recursive", "true", "stream", "true")
	for _, s := range []*session{reference, subject} {
		s.begin()
		s.do(internalStep, stream)
	}
	var calls []call
	var polled []string
	var raceErr, pollErr error
	inParallel(func() { polled, pollErr = subject.pollRace() }, func() {
		calls, raceErr = subject.runRacers(g)
		last := step{id: racers*racerRequests + 1, request: newRequest("PUT", racedPath, "value", raceEnd)}
		a, err := subject.server.roundTrip(subject.message(last.request), requestTimeout)
		calls, raceErr = append(calls, call{step: last, response: a}), cmp.Or(raceErr, err)
	})
	if err := cmp.Or(raceErr, pollErr); err != nil {
		subject.abort(internalStep, "the race", err)
		return outcome{reference: reference, subject: subject}
	}
	for _, st := range subject.observeInOrder(calls) {
		reference.runStep(st)
	}
	subject.recordEvents(internalStep, "events of a client that polls with waitIndex", polled)
	if polled, pollErr = reference.pollRace(); pollErr != nil {
		reference.abort(internalStep, "polling", pollErr)
	}
	reference.recordEvents(internalStep, "events of a client that polls with waitIndex", polled)
	inParallel(reference.end, subject.end)
	return outcome{reference: reference, subject: subject}
}

func (s *session) pollRace() ([]string, error) {
	return s.poll(racedPath, false, s.base+1, func(event string) bool { return hasValue(event, raceEnd) })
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

// raceRequest leaves conditions empty. runRacer fills in the last value or index that it received.
func (g *generator) raceRequest() request {
	value := fmt.Sprint("v", g.ids+1)
	condition := pick(g, "prevValue", "prevIndex")
	return pick(g,
		newRequest("GET", racedPath),
		newRequest("GET", racedPath, "quorum", "true"),
		newRequest("PUT", racedPath, "value", value),
		newRequest("PUT", racedPath, "value", value, "prevExist", "false", "ttl", strconv.Itoa(1000*(g.ids+1))),
		newRequest("PUT", racedPath, "value", value, "prevExist", "true"),
		newRequest("PUT", racedPath, "refresh", "true", "ttl", strconv.Itoa(1000*(g.ids+1))),
		newRequest("PUT", racedPath, "value", value, condition, ""),
		newRequest("PUT", racedPath, "value", value, condition, ""),
		newRequest("DELETE", racedPath, condition, ""),
		newRequest("POST", "/queue", "value", value))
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
		if c.response, err = s.server.roundTrip(s.message(c.request), s.timeout); err != nil {
			return err
		}
		if v, _ := parse(c.response.body); c.path == racedPath && v.field("node", "value").text != "" {
			value, index = v.field("node", "value").unquoted(), eventIndex(c.response.body)
		}
	}
	return nil
}

// observeInOrder records the calls in serial order and returns them as steps for the reference.
func (s *session) observeInOrder(calls []call) (steps []step) {
	place := func(c call) uint64 {
		if c.wrote() {
			return 2 * c.response.index()
		}
		return 2*c.response.index() + 1
	}
	slices.SortStableFunc(calls, func(a, b call) int { return cmp.Compare(place(a), place(b)) })
	for i, c := range calls {
		for _, later := range calls[i+1:] {
			if place(later) > place(c) && later.response.span.to.Before(c.response.span.from) {
				s.record(c.id, "the order of the race", s.invalid("step %d ended before step %d began, but has a higher index", later.id, c.id))
			}
		}
		if c.seen != 0 {
			seen := reference{kind: writeOfStep, n: -1}
			if w := s.writeAt(c.seen); w != nil {
				seen.n = w.step
			}
			c.parameters[len(c.parameters)-1].index = &seen
		}
		s.observe(c.id, c.request, s.message(c.request), c.response)
		steps = append(steps, c.step)
	}
	return steps
}
