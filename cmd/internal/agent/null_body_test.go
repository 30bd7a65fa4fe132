package agent

import (
	"strings"
	"testing"
)

func TestNullIsNoJSONBodyButStaysAValue(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.shows("/v1/health/state/passing", 200, "serfHealth") // a session needs this check

	for _, c := range []struct {
		method, path, body string
		status             int
		part               string
	}{
		{"PUT", "/v1/session/create", "null", 200, `"ID"`},
		{"PUT", "/v1/session/create", " null\r\n", 200, `"ID"`},
		{"PUT", "/v1/agent/service/register", "null", 400, ""},
		{"PUT", "/v1/txn", "null", 400, "is missing"},
		{"PUT", "/v1/operator/autopilot/configuration", "null", 400, ""},
		{"PUT", "/v1/kv/k", "null", 200, "true"},
		{"GET", "/v1/kv/k?raw", "", 200, "null"},
		{"PUT", "/v1/event/fire/e", "null", 200, `"bnVsbA=="`},
	} {
		if status, reply := a.call(c.method, c.path, c.body); status != c.status || !strings.Contains(reply, c.part) {
			t.Errorf("%s %s with %q: %d %s, want %d with %s", c.method, c.path, c.body, status, reply, c.status, c.part)
		}
	}
}
