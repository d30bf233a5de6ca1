package main

// This file generates request sequences for /v2/keys. A sequence depends only on its seed, never on a response.

import (
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"
)

const (
	stepsMin, stepsMax = 20, 28
	watchersMax        = 4
	// No sequence writes here, so that a watcher of it finds no event of an earlier sequence.
	untouchedPath  = "/untouched"
	allowedOrigin  = "http://allowed.example:8080"
	expectContinue = "Expect: 100-continue"
)

type generator struct {
	*rand.Rand
	part        *part
	ids         int
	watchers    int
	files, dirs []string // paths used in earlier requests; they may not exist
	values      map[string]string
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }
func (g *generator) chance(percent int) bool   { return g.IntN(100) < percent }

func (g *generator) step(r request) step {
	g.ids++
	return step{id: g.ids, request: r}
}

func keySequence(g *generator) []step {
	var steps []step
	for range stepsMin + g.IntN(stepsMax-stepsMin+1) {
		steps = append(steps, g.step(g.keyRequest()))
	}
	if g.chance(g.part.expiryPercent) {
		for range 1 + g.IntN(2) {
			at := 3 + g.IntN(len(steps)-3)
			steps = append(steps[:at:at], append(g.expiry(), steps[at:]...)...)
		}
	}
	return steps
}

func (g *generator) keyRequest() request {
	var r request
	switch n := g.IntN(100); {
	case n < 20 || len(g.files) < 2:
		r = g.set()
	case n < 27:
		r = g.makeDirectory()
	case n < 33:
		r = g.createInOrder()
	case n < 48:
		r = g.conditionalPut()
	case n < 56:
		r = g.updateTTL()
	case n < 70:
		r = g.delete()
	case n < 80 && g.watchers < watchersMax:
		r = g.watch()
	default:
		r = g.get()
	}
	if hasBrokenEscape(r.path) { // etcd closes the socket immediately, so unread data would cause a reset
		return newRequest(r.method, r.path)
	}
	if g.chance(14) && r.path != untouchedPath {
		g.addInvalidInput(&r)
	}
	g.randomizeEncoding(&r)
	return r
}

// Paths

func (g *generator) newPath() string {
	// "a" is a prefix of "ab", and '-' sorts before '/'.
	path := pick(g, "/a", "/a", "/a", "/b", "/_h")
	switch n := g.IntN(100); {
	case n < 10:
		return path + g.unusualSuffix()
	case n < 25:
		return pick(g, path, "/ab", "/a-")
	case n < 50:
		path += pick(g, "/a", "/a", "/_h")
	}
	return path + pick(g, "/a", "/b", "/b", "/ab", "/ab", "/_h")
}

// unusualSuffix returns a path suffix that never escapes its parent, so it cannot reach another sequence's keys.
func (g *generator) unusualSuffix() string {
	switch n := g.IntN(20); {
	case n == 0:
		return "/" + strings.Repeat("k", 10<<10)
	case n == 1:
		return strings.Repeat("/d", pick(g, 20, 60, 200))
	case n < 5:
		return "/" + url.PathEscape("k"+strings.ReplaceAll(g.bytes(1+g.IntN(6)), "/", "-"))
	case n < 12 && g.part.reference != etcd34: // routing of these depends on etcd's Go version
		return pick(g, "/b/..", "/b/../a", "/./b", "/.", "//b", "//", "/b//", "/b/%2e%2e/a", "/%2e/b", "/b%2F..%2Fa", "/%2F", "%2F%2Fb",
			"/%zz", "/%")
	}
	return pick(g, "/", "/b/", "%2Fb", "%2fa%2Fb", "/%61", "/%5Fh", "/a%20b", "/a+b", "/%25", "/%3F", "/%23", "/%00", "/...", "/..a",
		"/a_", "/_", "/1", "/%22%5C", "/%3C&%3E", "/%C3%A4", "/\xc3\xa4", "/%E2%80%A8", "/a;b", "/a:b@c=d,e", "/*")
}

func (g *generator) somePath(likely []string) string {
	switch n := g.IntN(100); {
	case n < 2 || n < 12 && g.part.root:
		return pick(g, "", "/")
	case n < 70 && len(likely) > 0:
		return pick(g, likely...)
	case n >= 70 && n < 76 && len(g.files) > 0:
		return pick(g, g.files...)
	case n >= 76 && n < 82 && len(g.dirs) > 0:
		return pick(g, g.dirs...)
	}
	return g.newPath()
}

func (g *generator) recordFile(path, value string) {
	g.files, g.values[path] = append(g.files, path), value
	if end := strings.LastIndex(path, "/"); end > 0 && path != lastInOrder && !strings.ContainsAny(path, ".%") {
		g.dirs = append(g.dirs, path[:end])
	}
}

// Values

func (g *generator) bytes(n int) string {
	out := make([]byte, n)
	for i := range out {
		out[i] = byte(g.IntN(256))
	}
	return string(out)
}

func (g *generator) value() string {
	switch n := g.IntN(100); {
	case n < 78:
		return pick(g, "x", "y", "z")
	case n < 88:
		return g.bytes(1 + g.IntN(24))
	case n < 89:
		return g.bytes(pick(g, 1000, 5000))
	}
	return pick(g, "", "", " ", "a b+c&d=e;f%", `{"json":["\n"]}`, "<a>&", "\x00\b\f\n\r\t\x1f\x7f", "ä€😀", "\u2028\u2029\ufffd",
		"\xed\xa0\x80", "\xc0\xaf", "\xf4\x90\x80\x80", "\xe2\x82", "null", "/1/a")
}

// longTTL returns a different TTL for each step, so that an expiration time identifies its write.
func (g *generator) longTTL() string {
	if g.chance(6) {
		return pick(g, "2147483647", "4294967296", "6000000000", "000500")
	}
	return strconv.Itoa(1000 * (g.ids + 1))
}

func (g *generator) yes() string {
	return pick(g, "true", "true", "true", "true", "1", "t", "T", "TRUE", "True")
}
func (g *generator) no() string {
	return pick(g, "false", "false", "false", "0", "f", "F", "FALSE", "False")
}

func (g *generator) maybe(r *request, percent int, name string) {
	if g.chance(percent) {
		r.add(name, g.yes())
	} else if g.chance(4) {
		r.add(name, g.no())
	}
}

func (g *generator) maybeTTL(r *request) {
	if g.chance(25) {
		r.add("ttl", g.longTTL())
	} else if g.chance(4) {
		r.add("ttl", "")
	}
}

// Requests

func (g *generator) put(method, path string) request {
	value := g.value()
	r := newRequest(method, path, "value", value)
	g.maybeTTL(&r)
	g.maybe(&r, 6, "noValueOnSuccess")
	if method == "POST" {
		path = lastInOrder
	}
	g.recordFile(path, value)
	return r
}

func (g *generator) set() request {
	if g.chance(55) {
		return g.put("PUT", g.newPath())
	}
	return g.put("PUT", g.somePath(g.files))
}

func (g *generator) makeDirectory() request {
	r := newRequest("PUT", g.somePath(nil), "dir", g.yes())
	if g.chance(70) {
		r.path = g.newPath()
	}
	g.maybeTTL(&r)
	g.maybe(&r, 10, "prevExist")
	g.dirs = append(g.dirs, r.path)
	return r
}

func (g *generator) createInOrder() request {
	r := g.put("POST", g.somePath(g.dirs))
	g.maybe(&r, 10, "dir")
	return r
}

func (g *generator) addConditions(r *request, known string) {
	kinds := pick(g, "value", "value", "index", "index", "value index")
	if strings.Contains(kinds, "value") {
		if known == "" || g.chance(30) {
			known = g.value()
		}
		r.add("prevValue", known)
	}
	if !strings.Contains(kinds, "index") {
		return
	}
	switch n := g.IntN(100); {
	case n < 8:
		r.add("prevIndex", pick(g, "0", "1", "01", "9223372036854775808", "18446744073709551615"))
	case n < 25:
		r.addIndex("prevIndex", reference{kind: writeOfStep, n: 1 + g.IntN(g.ids+1)})
	case n < 40 && g.part.root: // with concurrent sequences, adjacent indexes differ between the servers
		r.addIndex("prevIndex", reference{kind: lastWriteOf, path: r.path, delta: pick(g, -1, 1)})
	default:
		r.addIndex("prevIndex", reference{kind: lastWriteOf, path: r.path})
	}
}

func (g *generator) conditionalPut() request {
	path := g.somePath(g.files)
	known := g.values[path]
	r := g.put("PUT", path)
	switch n := g.IntN(100); {
	case n < 20:
		r.add("prevExist", g.yes())
	case n < 40:
		r.add("prevExist", g.no())
	case n < 55:
		g.addConditions(r.add("prevExist", pick(g, "true", "false")), known)
	default:
		g.addConditions(&r, known)
	}
	g.maybe(&r, 4, "dir")
	return r
}

func (g *generator) updateTTL() request {
	r := newRequest("PUT", g.somePath(g.files))
	if g.part.reference == etcd34 && g.chance(70) || g.chance(10) {
		r.path = g.somePath(g.dirs)
		g.maybe(&r, 70, "dir")
	}
	if g.chance(85) {
		r.add("ttl", g.longTTL())
	} else if g.chance(50) {
		r.add("ttl", "")
	}
	g.maybe(&r, 65, "refresh")
	g.maybe(&r, 65, "prevExist")
	if g.chance(12) {
		r.add("value", g.value())
	}
	if g.chance(15) {
		g.addConditions(&r, g.values[r.path])
	}
	return r
}

func (g *generator) delete() request {
	if g.chance(45) {
		r := newRequest("DELETE", g.somePath(g.dirs))
		g.maybe(&r, 60, "dir")
		g.maybe(&r, 40, "recursive")
		return r
	}
	r := newRequest("DELETE", g.somePath(g.files))
	if g.chance(55) {
		g.addConditions(&r, g.values[r.path])
	}
	g.maybe(&r, 8, "recursive")
	return r
}

func (g *generator) get() request {
	r := newRequest(pick(g, "GET", "GET", "GET", "GET", "GET", "HEAD"), g.somePath(pick(g, g.files, g.dirs, []string{""})))
	g.maybe(&r, 50, "recursive")
	g.maybe(&r, 40, "sorted")
	g.maybe(&r, 20, "quorum")
	return r
}

func (g *generator) watch() request {
	g.watchers++
	r := newRequest("GET", g.somePath(pick(g, g.files, g.dirs, g.dirs, []string{""})), "wait", g.yes())
	g.maybe(&r, 55, "recursive")
	g.maybe(&r, 35, "stream")
	g.maybe(&r, 2, "quorum")
	switch n := g.IntN(100); {
	case n < 45:
		r.addIndex("waitIndex", reference{kind: recentWrite, n: g.IntN(8), delta: g.IntN(2)})
	case n < 60:
		r.add("waitIndex", pick(g, "1", "1", "2", "0", "9223372036854775808", "18446744073709551615"))
	case n < 67 && g.part.root:
		r.addIndex("waitIndex", reference{kind: recentWrite, delta: 2 + g.IntN(4)})
	case n < 77 && g.part.root:
		r = newRequest("GET", untouchedPath, "wait", "true")
		r.addIndex("waitIndex", reference{kind: historyEdge, delta: g.IntN(4) - 2})
	}
	return r
}

// Expiry

// expiry returns steps during which one node expires.
func (g *generator) expiry() []step {
	switch n := g.IntN(100); {
	case n < 25:
		return []step{g.expiringDirectory()}
	case n < 45:
		return []step{g.canceledExpiry(), g.step(newRequest("PUT", "/b/timer", "ttl", "1"))}
	case n < 70 && g.part.reference == etcd34:
		r := newRequest("PUT", g.somePath(g.dirs), "prevExist", "true", "dir", "true", "ttl", pick(g, "0", "1"))
		g.maybe(&r, 50, "refresh")
		return []step{g.step(r)}
	}
	// Very large TTLs overflow to a time in the past.
	ttl := pick(g, "0", "0", "0", "1", "1", "9000000000", "9223372037", "9223372036854775807", "9223372036854775808", "18446744073709551615")
	r := newRequest(pick(g, "PUT", "PUT", "PUT", "POST"), g.somePath(g.files), "ttl", ttl)
	r.add(pick(g, "value", "value", "dir", "refresh"), "true")
	g.maybe(&r, 30, "prevExist")
	return []step{g.step(r)}
}

func (g *generator) expiringDirectory() step {
	path := pick(g, "/a", "/b", "/_h") + "/" + pick(g, "e", "_e")
	st := g.step(newRequest("PUT", path, "dir", "true", "ttl", "1"))
	for range 1 + g.IntN(3) {
		st.beforeExpiry = append(st.beforeExpiry, g.step(newRequest("PUT", path+pick(g, "/a", "/b/a", "/_h"), "value", "x", "ttl", pick(g, "", g.longTTL()))))
	}
	watch := newRequest("GET", path+pick(g, "", "/a", "/b", "/b/a", "/_h"), "wait", "true")
	g.maybe(&watch, 50, "recursive")
	g.maybe(&watch, 50, "stream")
	st.beforeExpiry = append(st.beforeExpiry, g.step(watch))
	return st
}

// canceledExpiry returns a step that sets a short TTL and then extends or removes it before it expires.
func (g *generator) canceledExpiry() step {
	path := pick(g, "/a", "/b") + "/saved" + strconv.Itoa(g.ids)
	st := g.step(newRequest("PUT", path, "value", "x", "ttl", "1"))
	cancel := pick(g,
		newRequest("PUT", path, "refresh", "true", "ttl", g.longTTL()),
		newRequest("PUT", path, "refresh", "true", "prevExist", "true", "ttl", g.longTTL()),
		newRequest("PUT", path, "value", "y", "prevExist", "true", "ttl", ""),
		newRequest("PUT", path, "value", "y", "prevValue", "x"),
		newRequest("PUT", path, "value", "y"),
		newRequest("DELETE", path))
	if g.part.reference == etcd34 && g.chance(60) {
		st.request = newRequest("PUT", path, "dir", "true", "ttl", "1")
		cancel = pick(g,
			newRequest("PUT", path, "dir", "true", "prevExist", "true", "ttl", pick(g, "", g.longTTL())),
			newRequest("PUT", path, "dir", "true", "prevExist", "true", "refresh", "true", "ttl", g.longTTL()))
	}
	st.beforeExpiry, st.cancelsExpiry = []step{g.step(cancel)}, true
	return st
}

// Bad input

var flagNames = []string{"recursive", "sorted", "wait", "dir", "quorum", "stream", "prevExist", "refresh", "noValueOnSuccess"}

// addInvalidInput adds one to three errors to a request. Multiple errors test the order of validation.
func (g *generator) addInvalidInput(r *request) {
	for range pick(g, 1, 1, 1, 2, 3) {
		switch g.IntN(11) {
		case 0:
			r.add("ttl", pick(g, "-1", "abc", "1.5", "1e3", "+5", " 5", "5s", "0x10", "1_000", "18446744073709551616", "٣"))
		case 1:
			r.add(pick(g, "prevIndex", "waitIndex"), pick(g, "", "-1", "abc", "1.0", "+1", "18446744073709551616"))
		case 2:
			r.add(pick(g, flagNames...), pick(g, "", "yes", "2", "tRUE", "true "))
		case 3:
			r.add("prevValue", "")
		case 4:
			r.add(pick(g, "unknown", "Value", "TTL", "prevexist", "consistent", ""), g.value())
		case 5:
			raw := pick(g, "%zz=1", "value=%", "value=%4", "x=%g1y", "a;b", "value=a;b", "&", "=", "value", "dir", "value=a=b", "%76alue=v")
			r.parameters = append(r.parameters, parameter{raw: raw})
		case 6:
			r.method = pick(g, "PATCH", "OPTIONS", "TRACE", "put", "QGET", "GET", "HEAD", "PUT", "POST", "DELETE")
		case 7:
			r.add("value", g.value())
		case 8:
			g.addConditions(r, "x")
		default:
			r.add(pick(g, flagNames...), pick(g, "true", "true", "false"))
		}
	}
	g.Shuffle(len(r.parameters), func(i, j int) { r.parameters[i], r.parameters[j] = r.parameters[j], r.parameters[i] })
}

// randomizeEncoding distributes the parameters between the query and the body, and adds headers.
func (g *generator) randomizeEncoding(r *request) {
	if g.chance(6) {
		r.headers = append(r.headers, "Origin: "+pick(g, allowedOrigin, "http://other.example", "null"))
	}
	hasForm := r.method == "PUT" || r.method == "POST"
	if hasForm && g.chance(25) || !hasForm && g.chance(97) {
		return
	}
	mixed := g.chance(30)
	for i := range r.parameters {
		r.parameters[i].inBody = !mixed || g.chance(50)
	}
	r.contentType, r.chunked = formType, g.chance(4)
	if g.chance(8) {
		r.contentType = pick(g, formType+"; charset=UTF-8", "Application/X-WWW-Form-Urlencoded", "multipart/form-data; boundary=cut",
			"multipart/form-data; boundary=cut", "application/json", "text/plain", "", "text/", formType+"; charset")
	}
	if g.chance(2) {
		r.headers = append(r.headers, expectContinue)
	}
}
