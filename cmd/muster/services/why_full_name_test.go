package services

import (
	"net/url"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestWhySuggestsTheFullName(t *testing.T) {
	const (
		explain   = "GET /v1/dns/explain?name="
		refused   = `200 {"Rcode": "REFUSED"}`
		forwarded = `200 {"Rcode": "REFUSED", "Forwarding": {}}`
	)

	for _, c := range []struct{ typed, reply, want string }{
		{"primary.redis", refused, `did you mean "primary.redis.service.corp"?`},
		{"primary.redis", forwarded, `did you mean "primary.redis.service.corp"?`},
		{"v1.2.redis", refused, `did you mean "v1.2.redis.service.corp"?`},
		{"redis.service", refused, `did you mean "redis.service.corp"?`},
		{"redis.service.dc1", refused, `did you mean "redis.service.dc1.corp"?`},
		{"redis.service.consul", forwarded, `did you mean "redis.service.corp"?`},
		{"Redis.Consul", refused, `did you mean "redis.service.corp"?`},
		{"other.service.example", forwarded, ""},
		{"other.node", refused, `did you mean "other.node.corp"?`},
		{"a.other", refused, `if you mean TAG.SERVICE, give the full name: "a.other.service.corp"`},
		{"a.secret", refused, `if you mean TAG.SERVICE, give the full name: "a.secret.service.DOMAIN"`},
		{"a.other", forwarded, ""},
		{"www.a.other", refused, ""},
		{"primary.redis.", refused, ""},
	} {
		agent := consoletest.NewAgent(t, map[string]string{
			explain + c.typed:  c.reply,
			explain + "redis":  `200 {"Name": "redis.service.corp.", "Names": [{"Considered": [{"ID": "redis"}]}]}`,
			explain + "other":  `200 {"Name": "other.service.corp.", "Names": [{}]}`,
			explain + "secret": "403 Permission denied",
		})
		stdout, _, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, "why", c.typed)

		_, rest, _ := strings.Cut(stdout, "Hint:  ")
		hint, _, _ := strings.Cut(rest, "\n")
		if hint != c.want || code != 1 {
			t.Errorf("%s with %s: hint %q and exit code %d, want %q and 1", c.typed, c.reply, hint, code, c.want)
		}
	}
}

func TestWhyIgnoresAPort(t *testing.T) {
	for _, c := range []struct{ typed, asked string }{
		{"web.service.consul:8080", "web.service.consul"},
		{"web.service.consul.:8080", "web.service.consul."},
		{"web:8080", "web"},
		{"web:8080.service.consul", "web:8080.service.consul"},
		{"web:99999", "web:99999"},
		{"2001:db8::1", "2001:db8::1"},
		{":8080", ":8080"},
	} {
		request := "GET /v1/dns/explain?name=" + url.QueryEscape(c.asked)
		agent := consoletest.NewAgent(t, map[string]string{request: `200 {"Rcode": "NOERROR", "Answer": ["a record"]}`})
		_, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, "why", c.typed)

		if code != 0 {
			t.Errorf("%s: asked for %q, want %q", c.typed, agent.Requests, request)
		}
		if warns := strings.Contains(stderr, "a port is not part of a DNS name"); warns != (c.typed != c.asked) {
			t.Errorf("%s: stderr is %q, want a warning exactly if the port was removed", c.typed, stderr)
		}
	}
}
