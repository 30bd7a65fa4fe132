package services

import (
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
