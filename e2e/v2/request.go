package main

// Generated requests are identical for both servers, so they contain symbolic references instead of indexes.

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

const (
	keysPrefix = "/v2/keys"
	formType   = "application/x-www-form-urlencoded"
	// This placeholder path refers to the in-order key that the sequence created last.
	lastInOrder = "/{in-order}"
)

type referenceKind int

const (
	lastWriteOf referenceKind = iota // the last write to `path`
	recentWrite                      // the n-th write of the sequence, from its end
	writeOfStep                      // the write of step n
	historyEdge                      // the oldest event that the server must still have
)

type reference struct {
	kind  referenceKind
	path  string
	n     int
	delta int
}

type parameter struct {
	name, value string
	index       *reference // instead of value
	raw         string     // if set, sent verbatim instead of name and value
	inBody      bool
}

type request struct {
	method      string
	path        string // escaped; below the sequence's subtree, unless it starts with /v2
	parameters  []parameter
	contentType string
	json        string // a body instead of parameters; {subtree} and {password:NAME} are filled in
	headers     []string
	login       string // USER:NAME, where NAME stands for a password
	chunked     bool
}

type step struct {
	id int
	request
	// If the request gives a node a short TTL, these steps run before it expires.
	beforeExpiry []step
	// If set, those steps cancel the expiry, so the session does not wait for it.
	cancelsExpiry bool
}

func (r *request) add(name, value string) *request {
	r.parameters = append(r.parameters, parameter{name: name, value: value})
	return r
}

func (r *request) addIndex(name string, index reference) *request {
	r.parameters = append(r.parameters, parameter{name: name, index: &index})
	return r
}

// newRequest returns a request with all parameters in the query string.
func newRequest(method, path string, namesAndValues ...string) request {
	r := request{method: method, path: path}
	for i := 0; i < len(namesAndValues); i += 2 {
		r.add(namesAndValues[i], namesAndValues[i+1])
	}
	return r
}

// message builds the HTTP request for r, resolving its references for the session's server.
func (s *session) message(r request) *message {
	m := &message{method: r.method, target: s.target(r.path), chunked: r.chunked}
	m.headers = append(m.headers, r.headers...)
	var query, body []string
	for _, p := range r.parameters {
		if p.inBody {
			body = append(body, s.pair(m, p))
		} else {
			query = append(query, s.pair(m, p))
		}
	}
	if len(query) > 0 {
		m.target += "?" + strings.Join(query, "&")
	}
	m.body = strings.Join(body, "&")
	if r.method != "PUT" && r.method != "POST" || !strings.HasPrefix(strings.ToLower(r.contentType), formType) {
		body = nil
	}
	m.form, _ = url.ParseQuery(strings.Join(append(body, query...), "&"))
	if strings.HasPrefix(r.contentType, "multipart/") {
		m.body = multipart(m.body)
	}
	if r.json != "" {
		m.body = withPasswords.Replace(strings.ReplaceAll(r.json, "{subtree}", s.subtree))
	}
	if r.contentType != "" {
		m.headers = append(m.headers, "Content-Type: "+r.contentType)
	}
	if user, name, ok := strings.Cut(r.login, ":"); ok {
		login := withPasswords.Replace(user + ":{password:" + name + "}")
		m.headers = append(m.headers, "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
	}
	return m
}

func (s *session) target(path string) string {
	switch {
	case strings.HasPrefix(path, "/v2"):
		return path
	case path == lastInOrder:
		path = s.inOrder
	}
	return keysPrefix + s.subtree + path
}

func (s *session) pair(m *message, p parameter) string {
	switch {
	case p.raw != "":
		return p.raw
	case p.index == nil:
		return p.name + "=" + url.QueryEscape(p.value)
	}
	index, name := s.resolve(*p.index)
	pair := p.name + "=" + strconv.FormatUint(index, 10)
	if m.indexes == nil {
		m.indexes = map[string]string{}
	}
	m.indexes[pair] = p.name + "=" + name
	return pair
}

func multipart(form string) string {
	var out strings.Builder
	for pair := range strings.SplitSeq(form, "&") {
		name, value, _ := strings.Cut(pair, "=")
		fmt.Fprintf(&out, "--cut\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", name, value)
	}
	return out.String() + "--cut--\r\n"
}

// describe formats a request for the transcript.
func (s *session) describe(r request, m *message) string {
	text := m.method + " " + m.target
	for _, header := range m.headers {
		if r.login != "" && strings.HasPrefix(header, "Authorization: ") {
			header = "as " + r.login
		}
		text += " [" + header + "]"
	}
	if r.chunked {
		text += " [chunked]"
	}
	if r.json != "" {
		text += " " + r.json
	} else if m.body != "" {
		text += " " + m.body
	}
	return s.withoutIndexes(m, text)
}
