package main

// /v2/members, /v2/machines and /v2/stats: one fixed script. Members are named by their role, and statistics compared by shape.

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

type pagesScript struct {
	*session
	members []*server // the leader first
	ids     []string
	names   []string // pairs of a text and what stands for it
}

// comparePages gives one outcome for each request, since a difference in one does not spoil the next.
func (d *duel) comparePages() ([]outcome, error) {
	// The peer URLs of the member that is added: ours, and nobody answers there.
	var spare []string
	for range 2 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		spare = append(spare, listener.Addr().String())
	}
	reference, subject := d.sessions(patience)
	both(func() { playPages(reference, d.reference, spare) }, func() { playPages(subject, d.subject, spare) })
	var outcomes []outcome
	for i := range max(len(reference.lines), len(subject.lines)) {
		outcomes = append(outcomes, outcome{
			reference: &session{server: reference.server, lines: []line{reference.lineAt(i)}},
			subject:   &session{server: subject.server, lines: []line{subject.lineAt(i)}}})
	}
	return outcomes, nil
}

func playPages(s *session, members []*server, spare []string) {
	p := &pagesScript{session: s}
	if !p.findRoles(members) {
		s.record(closingStep, "GET /v2/stats/self", s.wrong("not exactly one member is the leader"))
		return
	}
	for _, p.server = range p.members[:min(2, len(members))] {
		p.reads()
		p.refusedChanges(spare[0])
	}
	if len(members) > 1 { // one member would lose its quorum
		p.changes(spare)
	}
}

func (p *pagesScript) findRoles(members []*server) bool {
	leaders := 0
	for _, p.server = range members {
		a := p.quietly(plain("GET", "/v2/stats/self"))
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

func (p *pagesScript) reads() {
	for _, path := range []string{"/v2/members", "/v2/members/", "/v2/members/leader", "/v2/members/" + p.ids[0], "/v2/machines",
		"/v2/machines/", "/v2/stats/self", "/v2/stats/leader", "/v2/stats/store", "/v2/stats", "/v2/stats/other", "/v2", "/v2/", "/v2/keysx"} {
		for _, method := range []string{"GET", "HEAD", "PATCH", "OPTIONS"} {
			p.ask(plain(method, path))
		}
	}
	for _, path := range []string{"/v2/machines", "/v2/stats/self", "/v2/stats/leader", "/v2/stats/store"} {
		p.ask(plain("POST", path))
	}
}

func (p *pagesScript) refusedChanges(spare string) {
	for _, path := range []string{"/v2/members", "/v2/members/", "/v2/members/1234", "/v2/members/xyz", "/v2/members/leader"} {
		p.ask(plain("DELETE", path))
		p.ask(withJSON("PUT", path, `{"peerURLs":["http://%s"]}`, spare))
	}
	for _, contentType := range []string{"", "text/plain", formType, "Text/Plain; charset=utf-8"} {
		p.ask(request{method: "POST", path: "/v2/members", contentType: contentType, json: "{}"})
	}
	for _, body := range []string{`{}`, `{"peerURLs":[]}`, `{"peerURLs":["ftp://` + spare + `"]}`, `{"peerURLs":["http://` + spare + `/path"]}`,
		`{"peerURLs":["http://"]}`, `{`, ``} {
		p.ask(withJSON("POST", "/v2/members", "%s", body))
		p.ask(withJSON("PUT", "/v2/members/"+p.ids[0], "%s", body))
	}
	p.ask(withJSON("POST", "/v2/members", `{"peerURLs":[%q]}`, p.members[0].peer))
}

func (p *pagesScript) changes(spare []string) {
	a := p.ask(withJSON("POST", "/v2/members", `{"peerURLs":["http://%s"]}`, spare[0]))
	if a == nil {
		return
	}
	added, _ := parse(a.body)
	path := "/v2/members/" + added.field("id").unquoted()
	for _, r := range []request{
		plain("GET", "/v2/machines"),
		withJSON("PUT", path, `{"peerURLs":[%q]}`, p.members[0].peer),
		withJSON("PUT", path, `{"peerURLs":["http://%s","http://%s"]}`, spare[1], spare[0]),
		plain("DELETE", path),
		plain("DELETE", path),
	} {
		p.ask(plain("GET", "/v2/members"))
		p.ask(r)
	}
}

func (p *pagesScript) ask(r request) *answer {
	m := p.message(r)
	a := p.send(len(p.lines)+1, r, m)
	if a == nil {
		return nil
	}
	if added, _ := parse(a.body); a.status == 201 && added.field("id").text != "" {
		p.names = append(p.names, added.field("id").unquoted(), "id-of-the-new-member")
	}
	named := strings.NewReplacer(p.names...).Replace
	asked := named(fmt.Sprintf("%s: %s", p.server.name, p.describe(r, m)))
	p.record(len(p.lines)+1, asked, p.normalHead(m, a, false)+p.normalPage(r.path, a, named))
	return a
}

// normalPage checks the order of a list, and then sorts it anew: it is by IDs and URLs, which differ between the clusters.
func (p *pagesScript) normalPage(path string, a *answer, named func(string) string) string {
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
		rest += p.wrong("the members are not in the order of their IDs")
	}
	v.each(func(v *value) {
		v.name, v.text = named(v.name), named(v.text)
		if strings.HasPrefix(path, "/v2/stats/") {
			keepShape(v)
		}
		if v.name == "members" || v.name == "followers" {
			sortItems(v)
		}
	})
	return v.String() + rest
}

func keepShape(v *value) {
	// A rate is there only if messages came in the last second.
	v.items = slices.DeleteFunc(v.items, func(item *value) bool { return strings.HasSuffix(item.name, "Rate") })
	if _, err := time.Parse(time.RFC3339Nano, v.unquoted()); err == nil {
		v.text = "time"
	} else if _, err := time.ParseDuration(v.unquoted()); err == nil {
		v.text = "duration"
	} else if strings.ContainsAny(v.text[:1], "0123456789") {
		v.text = "number"
	}
}
