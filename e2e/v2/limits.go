package main

// This file checks that exceeding Fairlead's limits returns error 300. etcd has no such limits to compare with.

import (
	"fmt"
	"strings"
)

const (
	requestBytesMax = 64 << 10
	quotaBytes      = 1 << 20
)

var limitFlags = []string{fmt.Sprint("--max-request-bytes=", requestBytesMax), fmt.Sprint("--fairlead-v2-quota-bytes=", quotaBytes)}

func checkLimits(d *clusterPair, r *report) {
	_, s := d.sessions(requestTimeout)
	s.begin()
	expect := func(status int, method, path string, size int) bool {
		form := request{method: method, path: path, contentType: formType}
		if size > 0 {
			form.parameters = []parameter{{name: "value", value: strings.Repeat("v", size), inBody: true}}
		}
		a := s.do(internalStep, form)
		return a != nil && a.status == status && (status != 500 || strings.HasPrefix(a.body, `{"errorCode":300,`))
	}
	rejected := func(size int) bool {
		for i := range codeCountMin {
			if !expect(500, "PUT", "/refused", size+i) || !expect(404, "GET", "/refused", 0) {
				return false
			}
		}
		return true
	}
	lastResponse := func() string { return abbreviate(s.lines[len(s.lines)-1].response, 0) }

	r.check(rejected(requestBytesMax+1), "limits: a request above --max-request-bytes gets error 300 and writes nothing", lastResponse())
	const size = requestBytesMax / 2
	stored := 0
	for stored <= quotaBytes/size && expect(201, "PUT", fmt.Sprint("/k", stored), size) {
		stored++
	}
	r.check(stored > quotaBytes/size/2 && rejected(size), "limits: a write above the quota gets error 300 and writes nothing", lastResponse())
	r.check(expect(200, "DELETE", "/k0", 0) && expect(201, "PUT", "/k0", size), "limits: a delete frees quota", lastResponse())
	r.countCodes(s.codes)
}
