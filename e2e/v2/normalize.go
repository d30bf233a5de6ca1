package main

// This file normalizes responses by validating indexes and times and replacing them with symbolic names. Servers that
// behave identically produce identical normalized responses.

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	historyEvents = 1000
	// A server may read its clock a little before it reads a request.
	clockSlack = 250 * time.Millisecond
)

var (
	inOrderName  = regexp.MustCompile(`0{10}\d{10}`)
	sentIndex    = regexp.MustCompile(`(prev|wait)Index=\d+`)
	indexesCause = regexp.MustCompile(`\[(\d+) != (\d+)\]"$`)
	clearedCause = regexp.MustCompile(`\[(\d+)/(\d+)\]"$`)
)

// invalid marks the current transcript line as a failure, even if both servers returned the same response.
func (s *session) invalid(format string, arguments ...any) string {
	s.markedInvalid = true
	return "<invalid: " + fmt.Sprintf(format, arguments...) + ">"
}

// name returns "@7" for the index written by step 7. In an exclusive session, "#3" is the third index since the start.
func (s *session) name(index uint64) string {
	if s.exclusive {
		return fmt.Sprintf("#%d", int64(index-s.base))
	}
	if w := s.writeAt(index); w != nil {
		return w.name
	}
	return s.invalid("index %d was not written by this sequence", index)
}

func (s *session) nameOf(number string) string {
	index, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return s.invalid("%s is not a valid index", number)
	}
	return s.name(index)
}

// currentIndex normalizes the store's current index, which other sequences also advance.
func (s *session) currentIndex(number string, wrote bool) string {
	index, err := strconv.ParseUint(number, 10, 64)
	switch {
	case err != nil || number == "0":
		return number
	case index < s.highest || wrote && index == s.highest:
		return s.invalid("%d after %d", index, s.highest)
	}
	s.highest = index
	if wrote || s.exclusive {
		return s.name(index)
	}
	return "current"
}

func (s *session) withoutIndexes(m *message, text string) string {
	if m.indexes != nil {
		text = sentIndex.ReplaceAllStringFunc(text, func(pair string) string {
			if named, ok := m.indexes[pair]; ok {
				return named
			}
			return pair
		})
	}
	return s.withoutInOrderNames(text)
}

func (s *session) withoutInOrderNames(text string) string {
	if !strings.Contains(text, "0000000000") {
		return text
	}
	return inOrderName.ReplaceAllStringFunc(text, s.nameOf)
}

// In etcd, Go's HTTP parser rejects a path with an invalid escape before CORS or OPTIONS are handled.
func hasBrokenEscape(target string) bool {
	path, _, _ := strings.Cut(target, "?")
	_, err := url.PathUnescape(path)
	return err != nil
}

func (s *session) normalizeHead(m *message, a *response, wrote bool) string {
	var headers []string
	unparsed := hasBrokenEscape(m.target)
	for _, line := range a.head[1:] {
		name, text, _ := strings.Cut(line, ": ")
		if unparsed && strings.HasPrefix(name, "Access-Control-") {
			continue
		}
		switch strings.ToLower(name) {
		case "content-length", "transfer-encoding": // Go's framing depends on the body length
			continue
		case "connection": // Go closes the connection after these requests
			if unparsed || slices.Contains(m.headers, expectContinue) {
				continue
			}
		case "date":
			if _, err := http.ParseTime(text); err == nil {
				continue
			}
		case "x-etcd-index":
			text = s.currentIndex(text, wrote)
		case "x-raft-index", "x-raft-term":
			if n, _ := strconv.ParseUint(text, 10, 64); n > 0 {
				text = "number"
			}
		case "x-etcd-cluster-id":
			if text == s.server.clusterID {
				text = "id"
			}
		case "location":
			text = s.withoutIndexes(m, text)
		}
		headers = append(headers, name+": "+text+"\n")
	}
	slices.Sort(headers)
	return a.head[0][9:] + "\n" + strings.Join(headers, "")
}

func (s *session) normalizeBody(m *message, a *response) string {
	v, rest := parse(a.body)
	switch {
	case v == nil || !m.onKeys():
		return s.withoutIndexes(m, a.body)
	case v.field("errorCode").text != "":
		s.normalizeError(m, a, v)
	default:
		s.codes = append(s.codes, v.field("action").unquoted())
		s.normalizeNodes(v, a.span, m.flag("sorted"))
	}
	return s.serialize(v) + rest
}

// normalizeEvent normalizes a watch event. Its TTLs are relative to the time of the write.
func (s *session) normalizeEvent(text string) string {
	v, rest := parse(text)
	if v == nil {
		return text
	}
	w := s.writeAt(eventIndex(text))
	if w == nil {
		return s.invalid("event does not match any write of this sequence") + text
	}
	s.normalizeNodes(v, w.span, false)
	return s.serialize(v) + rest
}

func eventIndex(text string) uint64 {
	v, _ := parse(text)
	index, _ := strconv.ParseUint(v.field("node", "modifiedIndex").text, 10, 64)
	return index
}

// etcd 3.4 was built with a Go version that escapes two characters differently.
var oldEscapes = strings.NewReplacer(`\\`, `\\`, `\u0008`, `\b`, `\u000c`, `\f`)

func (s *session) serialize(v *value) string {
	text := s.withoutInOrderNames(v.String())
	if s.server.kind == etcd34 {
		return oldEscapes.Replace(text)
	}
	return text
}

func (s *session) normalizeError(m *message, a *response, v *value) {
	code, cause, index := v.field("errorCode").text, v.field("cause"), v.field("index")
	s.codes = append(s.codes, code)
	if index.text == a.header("X-Etcd-Index") {
		index.text = "X-Etcd-Index"
	}
	if found := indexesCause.FindStringSubmatch(cause.text); code == "101" && found != nil {
		cause.text = strings.TrimSuffix(cause.text, found[0]) +
			fmt.Sprintf(`[%s != %s]"`, asSent(m, "prevIndex", found[1]), s.nameOf(found[2]))
	}
	if found := clearedCause.FindStringSubmatch(cause.text); code == "401" && found != nil {
		oldest, _ := strconv.ParseUint(found[1], 10, 64)
		cause.text = strings.TrimSuffix(cause.text, found[0]) +
			fmt.Sprintf(`[X-Etcd-Index-%d/%s]"`, a.index()-oldest, asSent(m, "waitIndex", found[2]))
	}
}

func asSent(m *message, name, number string) string {
	if number == strconv.FormatUint(m.number(name), 10) {
		return name
	}
	return number
}

func (s *session) normalizeNodes(v *value, when span, sorted bool) {
	v.each(func(v *value) {
		switch {
		case v.name == "modifiedIndex" || v.name == "createdIndex":
			v.text = s.nameOf(v.text)
		case v.name == "nodes" && !sorted:
			sortItems(v)
		case v.text == "{":
			s.normalizeTimes(v, when)
		}
	})
}

func sortItems(v *value) {
	slices.SortFunc(v.items, func(a, b *value) int { return strings.Compare(a.name+a.String(), b.name+b.String()) })
}

// normalizeTimes replaces a node's expiration with a symbolic name, and validates and removes the ttl that follows it.
func (s *session) normalizeTimes(node *value, when span) {
	at := slices.IndexFunc(node.items, func(v *value) bool { return v.name == "expiration" })
	if at < 0 {
		return
	}
	expiration := node.items[at]
	end, err := time.Parse(time.RFC3339Nano, expiration.unquoted())
	if err != nil || expiration.unquoted() != end.UTC().Format(time.RFC3339Nano) {
		expiration.text += s.invalid("not RFC 3339 in UTC")
		return
	}
	given, ok := s.ttlOf(end)
	if !ok {
		expiration.text += s.invalid("expiration does not match any TTL of this sequence")
		return
	}
	expiration.text = fmt.Sprintf("write+%ds", given)
	var ttl int64
	if at+1 < len(node.items) && node.items[at+1].name == "ttl" {
		if ttl, _ = strconv.ParseInt(node.items[at+1].text, 10, 64); ttl != 0 {
			node.items = slices.Delete(node.items, at+1, at+2)
		}
	}
	least, most := secondsLeft(end, when.to.Add(clockSlack)), secondsLeft(end, when.from.Add(-clockSlack))
	if ttl < least || ttl > most || ttl > 0 && uint64(ttl) > given {
		expiration.text += s.invalid("ttl %d", ttl)
	}
}

// ttlOf finds the TTL from which an expiration came. A huge TTL wraps around as in etcd, at 64 bits of nanoseconds.
func (s *session) ttlOf(end time.Time) (uint64, bool) {
	if ttl, ok := s.expirations[end.UnixNano()]; ok {
		return ttl, true
	}
	for _, w := range slices.Backward(s.writes) {
		written := time.Unix(0, end.UnixNano()-int64(w.ttl)*int64(time.Second))
		if w.hasTTL && written.After(w.span.from.Add(-clockSlack)) && written.Before(w.span.to.Add(clockSlack)) {
			s.expirations[end.UnixNano()] = w.ttl
			return w.ttl, true
		}
	}
	return 0, false
}

func secondsLeft(end, now time.Time) int64 {
	left := end.Sub(now)
	if left%time.Second > 0 {
		return int64(left/time.Second) + 1
	}
	return int64(left / time.Second)
}
