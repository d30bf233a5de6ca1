package main

// This file runs a fixed script against /v2/members, /v2/machines and /v2/stats. It identifies members by their Raft
// role and compares only the types of statistics.

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

type endpointScript struct {
	*session
	members []*server // the leader first
	ids     []string
	names   []string // old and new pairs for strings.NewReplacer
}

// compareEndpoints returns one outcome per request, because a difference in one does not affect the next.
func (d *clusterPair) compareEndpoints() ([]outcome, error) {
	// Reserve peer addresses for the member that will be added. These listeners never respond.
	var spare []string
	for range 2 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		spare = append(spare, listener.Addr().String())
	}
	reference, subject := d.sessions(requestTimeout)
	inParallel(func() { runEndpointScript(reference, d.reference, spare) }, func() { runEndpointScript(subject, d.subject, spare) })
	var outcomes []outcome
	for i := range max(len(reference.lines), len(subject.lines)) {
		outcomes = append(outcomes, outcome{
			reference: &session{server: reference.server, lines: []line{reference.lineAt(i)}},
			subject:   &session{server: subject.server, lines: []line{subject.lineAt(i)}}})
	}
	return outcomes, nil
}

func runEndpointScript(s *session, members []*server, spare []string) {
	p := &endpointScript{session: s}
	if !p.findRoles(members) {
		s.record(internalStep, "GET /v2/stats/self", s.invalid("expected exactly one leader"))
		return
	}
	for _, p.server = range p.members[:min(2, len(members))] {
		p.reads()
		p.rejectedChanges(spare[0])
	}
	if len(members) > 1 { // a single-member cluster would lose its quorum
		p.changes(spare)
	}
}

func (p *endpointScript) findRoles(members []*server) bool {
	leaders := 0
	for _, p.server = range members {
		a := p.sendUnrecorded(newRequest("GET", "/v2/stats/self"))
		if a == nil {
			return false
		}
		self, _ := parse(a.body)
		at := len(p.members)
		if self.field("state").unquoted() == "StateLeader" {
			at, leaders = 0, leaders+1
		}
		p.members, p.ids = slices.Insert(p.members, at, p.server), slices.Insert(p.ids, at, self.field("id").unquoted())
	}
	for i, m := range p.members {
		role := []string{"leader", "follower-1", "follower-2"}[i]
		p.names = append(p.names, p.ids[i], "id-of-"+role, m.name, role, m.address, role+":client", m.peer, "http://"+role+":peer")
	}
	return leaders == 1
}

func (p *endpointScript) reads() {
	for _, path := range []string{"/v2/members", "/v2/members/", "/v2/members/leader", "/v2/members/" + p.ids[0], "/v2/machines",
		"/v2/machines/", "/v2/stats/self", "/v2/stats/leader", "/v2/stats/store", "/v2/stats", "/v2/stats/other", "/v2", "/v2/", "/v2/keysx"} {
		for _, method := range []string{"GET", "HEAD", "PATCH", "OPTIONS"} {
			p.sendAndRecord(newRequest(method, path))
		}
	}
	for _, path := range []string{"/v2/machines", "/v2/stats/self", "/v2/stats/leader", "/v2/stats/store"} {
		p.sendAndRecord(newRequest("POST", path))
	}
}

func (p *endpointScript) rejectedChanges(spare string) {
	for _, path := range []string{"/v2/members", "/v2/members/", "/v2/members/1234", "/v2/members/xyz", "/v2/members/leader"} {
		p.sendAndRecord(newRequest("DELETE", path))
		p.sendAndRecord(withJSON("PUT", path, `{"peerURLs":["http://%s"]}`, spare))
	}
	for _, contentType := range []string{"", "text/plain", formType, "Text/Plain; charset=utf-8"} {
		p.sendAndRecord(request{method: "POST", path: "/v2/members", contentType: contentType, json: "{}"})
	}
	for _, body := range []string{`{}`, `{"peerURLs":[]}`, `{"peerURLs":["ftp://` + spare + `"]}`, `{"peerURLs":["http://` + spare + `/path"]}`,
		`{"peerURLs":["http://"]}`, `{`, ``} {
		p.sendAndRecord(withJSON("POST", "/v2/members", "%s", body))
		p.sendAndRecord(withJSON("PUT", "/v2/members/"+p.ids[0], "%s", body))
	}
	p.sendAndRecord(withJSON("POST", "/v2/members", `{"peerURLs":[%q]}`, p.members[0].peer))
}

func (p *endpointScript) changes(spare []string) {
	a := p.sendAndRecord(withJSON("POST", "/v2/members", `{"peerURLs":["http://%s"]}`, spare[0]))
	if a == nil {
		return
	}
	added, _ := parse(a.body)
	path := "/v2/members/" + added.field("id").unquoted()
	for _, r := range []request{
		newRequest("GET", "/v2/machines"),
		withJSON("PUT", path, `{"peerURLs":[%q]}`, p.members[0].peer),
		withJSON("PUT", path, `{"peerURLs":["http://%s","http://%s"]}`, spare[1], spare[0]),
		newRequest("DELETE", path),
		newRequest("DELETE", path),
	} {
		p.sendAndRecord(newRequest("GET", "/v2/members"))
		p.sendAndRecord(r)
	}
}

func (p *endpointScript) sendAndRecord(r request) *response {
	m := p.message(r)
	a := p.send(len(p.lines)+1, r, m)
	if a == nil {
		return nil
	}
	if added, _ := parse(a.body); a.status == 201 && added.field("id").text != "" {
		p.names = append(p.names, added.field("id").unquoted(), "id-of-the-new-member")
	}
	named := strings.NewReplacer(p.names...).Replace
	description := named(fmt.Sprintf("%s: %s", p.server.name, p.describe(r, m)))
	p.record(len(p.lines)+1, description, p.normalizeHead(m, a, false)+p.normalizeEndpointBody(r.path, a, named))
	return a
}

// normalizeEndpointBody checks that lists are sorted, and re-sorts them because IDs and URLs differ between clusters.
func (p *endpointScript) normalizeEndpointBody(path string, a *response, named func(string) string) string {
	if path == "/v2/machines" && a.status == 200 {
		urls := strings.Split(named(a.body), ", ")
		slices.Sort(urls)
		return fmt.Sprint(urls, " sorted: ", slices.IsSorted(strings.Split(a.body, ", ")))
	}
	v, rest := parse(a.body)
	if v == nil {
		return named(a.body)
	}
	byID := func(a, b *value) int {
		return strings.Compare(fmt.Sprintf("%016s", a.field("id").unquoted()), fmt.Sprintf("%016s", b.field("id").unquoted()))
	}
	if !slices.IsSortedFunc(v.field("members").items, byID) {
		rest += p.invalid("the members are not in the order of their IDs")
	}
	v.each(func(v *value) {
		v.name, v.text = named(v.name), named(v.text)
		if strings.HasPrefix(path, "/v2/stats/") {
			replaceWithType(v)
		}
		if v.name == "members" || v.name == "followers" {
			sortItems(v)
		}
	})
	return v.String() + rest
}

func replaceWithType(v *value) {
	// Rates are present only if messages arrived in the last second.
	v.items = slices.DeleteFunc(v.items, func(item *value) bool { return strings.HasSuffix(item.name, "Rate") })
	if _, err := time.Parse(time.RFC3339Nano, v.unquoted()); err == nil {
		v.text = "time"
	} else if _, err := time.ParseDuration(v.unquoted()); err == nil {
		v.text = "duration"
	} else if strings.ContainsAny(v.text[:1], "0123456789") {
		v.text = "number"
	}
}
