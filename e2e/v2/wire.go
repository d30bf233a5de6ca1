package main

// This is a minimal HTTP/1.1 client. net/http would reject or repair malformed requests and canonicalize header names.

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

// etcd resets a connection whose first request line exceeds 4 KiB. Later requests have no such limit.
const firstTargetMax = 4000

// message is a request with its references resolved for one server.
type message struct {
	method, target, body string
	headers              []string
	chunked              bool
	form                 url.Values        // the parameters as etcd parses them
	indexes              map[string]string // maps a pair such as "prevIndex=812" to its symbolic form
}

// span is the time in which a server handled a request.
type span struct{ from, to time.Time }

type response struct {
	status  int
	head    []string // the status line, then the headers
	body    string
	span    span
	pending *connection // set for a watch whose body has not been read yet
}

type connection struct {
	server *server
	socket *net.TCPConn
	in     *bufio.Reader
	body   *bufio.Reader // reads the current response body
	reuse  bool
	chunks bool
}

func (a *response) header(name string) string {
	for _, line := range a.head[1:] {
		if n, value, _ := strings.Cut(line, ": "); strings.EqualFold(n, name) {
			return value
		}
	}
	return ""
}

func (a *response) index() uint64 {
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
	target, body := s.mutation.apply(inRequests, m.target), s.mutation.apply(inRequests, m.body)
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

// roundTrip returns the complete response, or only the headers if the request starts a watch.
func (s *server) roundTrip(m *message, timeout time.Duration) (*response, error) {
	c, err := s.connect()
	if err != nil {
		return nil, err
	}
	if c.body == nil && len(m.target) > firstTargetMax && s.kind != fairlead {
		if _, err := c.roundTrip(&message{method: "GET", target: "/version"}, timeout); err != nil {
			return nil, err
		}
		return s.roundTrip(m, timeout)
	}
	return c.roundTrip(m, timeout)
}

func (c *connection) roundTrip(m *message, timeout time.Duration) (_ *response, err error) {
	a := &response{span: span{from: time.Now()}}
	c.socket.SetDeadline(a.span.from.Add(timeout))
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
		a.body, err = c.readRest(timeout)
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

func (c *connection) readHead(a *response) error {
	for a.status < 200 { // skip "100 Continue"
		a.head = nil
		for {
			line, err := c.in.ReadString('\n')
			if err != nil {
				return err
			}
			if line == "\r\n" {
				break
			}
			if line = c.server.mutation.apply(inHeads, strings.TrimSuffix(line, "\r\n")); line != "" {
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

func (c *connection) beginBody(m *message, a *response) {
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

// readRest reads the rest of the body and returns the connection to the pool.
func (c *connection) readRest(timeout time.Duration) (string, error) {
	c.socket.SetDeadline(time.Now().Add(timeout))
	body, err := io.ReadAll(c.body)
	if err == nil && c.chunks {
		_, err = c.in.Discard(2) // the empty trailer
	}
	text := c.server.mutation.apply(inBodies, string(body))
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
func (c *connection) readLine(timeout time.Duration) (string, error) {
	c.socket.SetDeadline(time.Now().Add(timeout))
	line, err := c.body.ReadString('\n')
	return c.server.mutation.apply(inBodies, line), err
}

func (c *connection) close() {
	c.socket.SetLinger(0) // avoids exhausting ports with connections in TIME_WAIT
	c.socket.Close()
}
