package main

// Error 300, which a client causes at Fairlead's limits. etcd has none of them, so there is nothing to compare with.

import (
	"fmt"
	"strings"
)

const (
	requestBytesMax = 64 << 10
	quotaBytes      = 1 << 20
)

var limitFlags = []string{fmt.Sprint("--max-request-bytes=", requestBytesMax), fmt.Sprint("--fairlead-v2-quota-bytes=", quotaBytes)}

func checkLimits(d *duel, r *report) {
	_, s := d.sessions(patience)
	s.begin()
	expect := func(status int, method, path string, size int) bool {
		form := request{method: method, path: path, contentType: formType}
		if size > 0 {
			form.parameters = []parameter{{name: "value", value: strings.Repeat("v", size), inBody: true}}
		}
		a := s.do(closingStep, form)
		return a != nil && a.status == status && (status != 500 || strings.HasPrefix(a.body, `{"errorCode":300,`))
	}
	refused := func(size int) bool {
		for i := range codeCountMin {
			if !expect(500, "PUT", "/refused", size+i) || !expect(404, "GET", "/refused", 0) {
				return false
			}
		}
		return true
	}
	lastAnswer := func() string { return abridged(s.lines[len(s.lines)-1].answer, 0) }

	r.check(refused(requestBytesMax+1), "limits: a request above --max-request-bytes gets error 300 and writes nothing", lastAnswer())
	const size = requestBytesMax / 2
	stored := 0
	for stored <= quotaBytes/size && expect(201, "PUT", fmt.Sprint("/k", stored), size) {
		stored++
	}
	r.check(stored > quotaBytes/size/2 && refused(size), "limits: a write above the quota gets error 300 and writes nothing", lastAnswer())
	r.check(expect(200, "DELETE", "/k0", 0) && expect(201, "PUT", "/k0", size), "limits: a delete makes room again", lastAnswer())
	r.countCodes(s.codes)
}
