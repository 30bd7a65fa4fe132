package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/cmd/muster/console/consoletest"
)

// Commands warn of what ACLs hide, and keep their output and exit code.
func TestWarningsOfHiddenResults(t *testing.T) {
	const filtered = "X-Consul-Results-Filtered-By-ACLs"
	type headers = map[string]string

	for _, tt := range []struct {
		name, args string
		headers    headers
		stdout     string
		code       int
		warning    string // empty: none
	}{
		{name: "a watch that can see nothing", args: "watch -type nodes", headers: headers{api.MissingRulesHeader: "RULES"},
			stdout: "[]", warning: "needs a token with these rules: RULES"},
		{name: "a watch with a narrow token", args: "watch -type nodes -token a", headers: headers{filtered: "true"}, stdout: "[]"},

		{name: "rtt without a token", args: "rtt a b", code: 1, warning: `node "a" { policy = "read" }`},
		{name: "rtt of an unknown node", args: "rtt -token a a b", code: 1},

		{name: "an export with the default token", args: "kv export", headers: headers{api.DefaultTokenHeader: "true"}, stdout: "[]"},
		{name: "an export that the default token filters", args: "kv export", headers: headers{api.DefaultTokenHeader: "true", filtered: "true"},
			stdout: "[]", code: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Consul-Index", "7")
				w.Header().Set("X-Consul-Default-ACL-Policy", "deny")
				for name, value := range tt.headers {
					w.Header().Set(name, value)
				}
				fmt.Fprint(w, "[]")
			}))
			defer agent.Close()

			env := map[string]string{"MUSTER_HTTP_ADDR": agent.URL}
			stdout, stderr, code := consoletest.Run(t, program, "", env, strings.Fields(tt.args)...)

			if strings.TrimSpace(stdout) != tt.stdout || code != tt.code {
				t.Errorf("got %q and exit code %d, want %q and %d", stdout, code, tt.stdout, tt.code)
			}
			if strings.Contains(stderr, "Warning") != (tt.warning != "") || !strings.Contains(stderr, tt.warning) {
				t.Errorf("standard error is %q, want the warning %q", stderr, tt.warning)
			}
		})
	}
}
