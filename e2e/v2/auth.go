package main

// This file generates sequences that create users and roles, enable auth, and send requests as guests and users. Few
// requests carry a password, because etcd computes a bcrypt hash for each.

import (
	"crypto/rand"
	"fmt"
	"strings"
)

const rootLogin = "root:root"

var (
	withPasswords = strings.NewReplacer("{password:root}", rand.Text(), "{password:first}", rand.Text(), "{password:second}", rand.Text())
	userNames     = []string{"ann", "bob"}
	roleNames     = []string{"readers", "writers", "guest"}
)

func withJSON(method, path, format string, arguments ...any) request {
	return request{method: method, path: path, contentType: "application/json", json: fmt.Sprintf(format, arguments...)}
}

func authSequence(g *generator) []step {
	var steps []step
	add := func(login string, r request) {
		r.login = login
		steps = append(steps, g.step(r))
	}
	add("", newRequest(pick(g, "PUT", "DELETE"), "/v2/auth/enable"))
	add("", withJSON("PUT", "/v2/auth/users/root", `{"user":"root","password":"{password:root}"}`))
	add("", withJSON("PUT", "/v2/auth/users/ann", `{"user":"ann","password":"{password:first}","roles":["writers","readers"]}`))
	add("", withJSON("PUT", "/v2/auth/roles/writers", `{"role":"writers","permissions":%s}`, g.permissions()))
	for range 30 {
		add("", g.authRequest())
	}
	if g.chance(85) { // otherwise guests may have the default of full access
		add("", newRequest("DELETE", "/v2/auth/roles/guest"))
		add("", withJSON("PUT", "/v2/auth/roles/guest", `{"role":"guest","permissions":%s}`, g.permissions()))
	}
	add("", newRequest("PUT", "/v2/auth/enable"))
	for range 70 {
		switch n := g.IntN(100); {
		case n < 76:
			add("", g.keyRequest())
		case n < 80:
			r := g.keyRequest()
			r.headers = append(r.headers, "Authorization: "+pick(g, "Basic", "Basic !", "Basic YW5u", "Bearer x"))
			add("", r)
		case n < 88:
			add(pick(g, "ann:first", "ann:first", "ann:first", "ann:second", "bob:first", "nobody:first", rootLogin), g.keyRequest())
		case n < 93:
			add(pick(g, rootLogin, rootLogin, rootLogin, "ann:first"), pick(g, g.authRequest(), g.authRequest(),
				newRequest("DELETE", "/v2/auth/users/root"), newRequest("PUT", "/v2/auth/enable")))
		default:
			add("", pick(g, g.authRequest(), newRequest("DELETE", "/v2/auth/enable"), newRequest("DELETE", "/v2/members/1"), newRequest("POST", "/v2/members")))
		}
	}
	return steps
}

func (g *generator) permissions() string {
	patterns := func() string {
		return pick(g, `[]`, `null`, `["{subtree}/a*"]`, `["{subtree}/a/*"]`, `["{subtree}/b","{subtree}/a"]`, `["{subtree}/b*","{subtree}"]`,
			`["{subtree}/*/a"]`, `["{subtree}/_h*"]`)
	}
	return fmt.Sprintf(`{"kv":{"read":%s,"write":%s}}`, patterns(), patterns())
}

func (g *generator) authRequest() request {
	user, role := pick(g, userNames...), pick(g, "readers", "readers", "writers", "writers", "guest", "root")
	userPath, rolePath := "/v2/auth/users/"+user, "/v2/auth/roles/"+role
	change := pick(g, "grant", "revoke")
	switch n := g.IntN(100); {
	case n < 25:
		return newRequest("GET", pick(g, userPath, rolePath, userPath+"/", "/v2/auth/users/root", "/v2/auth/users", "/v2/auth/users/",
			"/v2/auth/roles", "/v2/auth/roles/", "/v2/auth/enable"))
	case n < 32:
		return newRequest("DELETE", pick(g, "/v2/auth/users/bob", rolePath))
	case n < 37:
		return withJSON("PUT", userPath, `{"user":%q,"password":"{password:%s}"%s}`, user, pick(g, "first", "second"),
			pick(g, "", `,"roles":[]`, `,"roles":["readers"]`))
	case n < 52:
		return withJSON("PUT", userPath, `{"user":%q,%q:[%q]}`, user, change, role)
	case n < 62:
		return withJSON("PUT", rolePath, `{"role":%q%s}`, role, pick(g, "", `,"permissions":`+g.permissions()))
	case n < 77:
		return withJSON("PUT", rolePath, `{"role":%q,%q:%s}`, role, change, g.permissions())
	}
	return pick(g,
		withJSON("PUT", pick(g, userPath, rolePath), "%s", pick(g, "{", "[]", "{}", "null", "x", `{"user":1,"role":1}`, `{"user":"x","role":"x"}`)),
		withJSON("PUT", userPath, `{"user":%q%s}`, user, pick(g, "", `,"password":""`, `,"roles":["a"],"grant":["b"]`, `,"unknown":1`)),
		withJSON("PUT", rolePath, `{"role":%q,"permissions":%s,"grant":%s}`, role, g.permissions(), g.permissions()),
		newRequest("PUT", pick(g, userPath, rolePath)),
		newRequest(pick(g, "POST", "HEAD", "PATCH"), pick(g, userPath, rolePath, "/v2/auth/users", "/v2/auth/roles", "/v2/auth/enable")),
		newRequest("GET", pick(g, userPath+"/more", rolePath+"/more", "/v2/auth", "/v2/auth/", "/v2/auth/enable/", "/v2/auth/other")))
}

// resetAuth disables auth and deletes all users and roles.
func (s *session) resetAuth() {
	disable := newRequest("DELETE", "/v2/auth/enable")
	disable.login = rootLogin
	s.do(internalStep, disable)
	s.do(internalStep, newRequest("GET", "/v2/auth/users"))
	s.do(internalStep, newRequest("GET", "/v2/auth/roles"))
	for _, user := range append([]string{"root"}, userNames...) {
		s.do(internalStep, newRequest("DELETE", "/v2/auth/users/"+user))
	}
	for _, role := range roleNames {
		s.do(internalStep, newRequest("DELETE", "/v2/auth/roles/"+role))
	}
}
