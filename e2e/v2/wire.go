package main

// An HTTP/1.1 client of our own. net/http would refuse or repair odd requests, and change the case of header names.

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// etcd resets a connection whose first line is longer than 4 KiB. Later lines may be.
const firstTargetMax = 4000

// message is a request as one server gets it.
type message struct {
	method, target, body string
	headers              []string
	chunked              bool
	form                 url.Values        // the parameters that etcd takes from it
	indexes              map[string]string // "prevIndex=812" and the like, with the index's name
}

// span is the time in which a server handled a request.
type span struct{ from, to time.Time }

type answer struct {
	status  int
	head    []string // the status line, then the headers
	body    string
	span    span
	pending *connection // of a watch, whose body is still to come
}

type connection struct {
	server *server
	socket *net.TCPConn
	in     *bufio.Reader
	body   *bufio.Reader // of the current answer
	reuse  bool
	chunks bool
}

func (a *answer) header(name string) string {
	for _, line := range a.head[1:] {
		if n, value, _ := strings.Cut(line, ": "); strings.EqualFold(n, name) {
			return value
		}
	}
	return ""
}

func (a *answer) index() uint64 {
	index, _ := strconv.ParseUint(a.header("X-Etcd-Index"), 10, 64)
	return index
}

func (m *message) flag(name string) bool {
	on, _ := strconv.ParseBool(m.form.Get(name))
	return on
}

func (m *message) number(name string) uint64 {
	n, _ := strconv.ParseUint(m.form.Get(name), 10, 64)
	return n
}

func (m *message) onKeys() bool { return strings.HasPrefix(m.target, keysPrefix) }
func (m *message) writes() bool {
	return m.method == "PUT" || m.method == "POST" || m.method == "DELETE"
}

// With quorum=true etcd ignores wait.
func (m *message) watches() bool { return m.method == "GET" && m.flag("wait") && !m.flag("quorum") }

func (m *message) encode(s *server) []byte {
	target, body := s.plant.apply(inRequests, m.target), s.plant.apply(inRequests, m.body)
	out := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\n", m.method, target, s.address)
	for _, header := range m.headers {
		out = append(append(out, header...), "\r\n"...)
	}
	switch {
	case m.chunked && len(body) > 1:
		half := len(body) / 2
		return fmt.Appendf(out, "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n",
			half, body[:half], len(body)-half, body[half:])
	case body != "" || m.writes():
		return fmt.Appendf(out, "Content-Length: %d\r\n\r\n%s", len(body), body)
	}
	return append(out, "\r\n"...)
}

// exchange returns the whole answer, or only the head of a watch that has begun.
func (s *server) exchange(m *message, patience time.Duration) (*answer, error) {
	c, err := s.connect()
	if err != nil {
		return nil, err
	}
	if c.body == nil && len(m.target) > firstTargetMax && s.kind != fairlead {
		if _, err := c.exchange(&message{method: "GET", target: "/version"}, patience); err != nil {
			return nil, err
		}
		return s.exchange(m, patience)
	}
	return c.exchange(m, patience)
}

func (c *connection) exchange(m *message, patience time.Duration) (_ *answer, err error) {
	a := &answer{span: span{from: time.Now()}}
	c.socket.SetDeadline(a.span.from.Add(patience))
	if _, err = c.socket.Write(m.encode(c.server)); err == nil {
		err = c.readHead(a)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	c.beginBody(m, a)
	if m.watches() && a.status == 200 {
		a.pending = c
	} else {
		a.body, err = c.readRest(patience)
	}
	a.span.to = time.Now()
	return a, err
}

func (s *server) connect() (*connection, error) {
	select {
	case c := <-s.idle:
		return c, nil
	default:
	}
	socket, err := net.Dial("tcp", s.address)
	if err != nil {
		return nil, err
	}
	return &connection{server: s, socket: socket.(*net.TCPConn), in: bufio.NewReader(socket)}, nil
}

func (c *connection) readHead(a *answer) error {
	for a.status < 200 { // after "100 Continue" comes the answer
		a.head = nil
		for {
			line, err := c.in.ReadString('\n')
			if err != nil {
				return err
			}
			if line == "\r\n" {
				break
			}
			if line = c.server.plant.apply(inHeads, strings.TrimSuffix(line, "\r\n")); line != "" {
				a.head = append(a.head, line)
			}
		}
		if len(a.head) == 0 || len(a.head[0]) < 12 || !strings.HasPrefix(a.head[0], "HTTP/1.1 ") {
			return fmt.Errorf("no status line in %.100q", a.head)
		}
		a.status, _ = strconv.Atoi(a.head[0][9:12])
	}
	return nil
}

func (c *connection) beginBody(m *message, a *answer) {
	length, err := strconv.ParseInt(a.header("Content-Length"), 10, 64)
	c.reuse, c.chunks = !strings.EqualFold(a.header("Connection"), "close"), false
	var body io.Reader
	switch {
	case m.method == "HEAD" || a.status == 204:
		body = strings.NewReader("")
	case a.header("Transfer-Encoding") == "chunked":
		body, c.chunks = httputil.NewChunkedReader(c.in), true
	case err == nil:
		body = io.LimitReader(c.in, length)
	default:
		body, c.reuse = c.in, false
	}
	if c.body == nil {
		c.body = bufio.NewReader(body)
	}
	c.body.Reset(body)
}

// readRest reads to the end of the body, and gives the connection back.
func (c *connection) readRest(patience time.Duration) (string, error) {
	c.socket.SetDeadline(time.Now().Add(patience))
	body, err := io.ReadAll(c.body)
	if err == nil && c.chunks {
		_, err = c.in.Discard(2) // the empty trailer
	}
	text := c.server.plant.apply(inBodies, string(body))
	if err == nil && c.reuse {
		select {
		case c.server.idle <- c:
			return text, nil
		default:
		}
	}
	c.close()
	return text, err
}

// readLine reads one event of a stream.
func (c *connection) readLine(patience time.Duration) (string, error) {
	c.socket.SetDeadline(time.Now().Add(patience))
	line, err := c.body.ReadString('\n')
	return c.server.plant.apply(inBodies, line), err
}

func (c *connection) close() {
	c.socket.SetLinger(0) // so many connections in TIME_WAIT would use up the ports
	c.socket.Close()
}
