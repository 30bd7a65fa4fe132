package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// ambiguousRule returns a service whose rule does not say whether there is a single primary. Its check would probe the
// port, so that is one of the test's own.
func ambiguousRule(id string, port int) string {
	return fmt.Sprintf(`{"name": "db", "id": %q, "address": "127.0.0.1", "port": %d, "tag_rules": [
		{"tag": "primary", "exclusive": true, "check": {"interval": "1h", "redis": {"role": "primary"}}}]}`, id, port)
}

func TestAReloadRefusesOnlyNewAmbiguousInput(t *testing.T) {
	port := freshPort(t)

	for _, row := range []struct {
		name string
		file func(id string) string
		says string
	}{
		{"a tag rule", func(id string) string { return `{"service": ` + ambiguousRule(id, port) + `}` }, `"single_primary": false`},
		{"a record", func(id string) string { return `{"dns_records": ["` + id + ` CNAME printer.dhcp"]}` }, `"printer.dhcp.consul."`},
		{"a check", func(id string) string {
			return fmt.Sprintf(`{"service": {"name": %q, "check": {"tcp": "127.0.0.1:%d", "interval": "1h", "tls_server_name": "a"}}}`, id, port)
		}, `"tcp_use_tls": true`},
	} {
		t.Run(row.name, func(t *testing.T) {
			a := startAgent(t, "", map[string]string{"old.json": row.file("old")})
			a.logged("old.json", "Until then")

			a.write("old.json", "{}")
			a.write("moved.json", row.file("old"))
			if _, err := a.Reload(); err != nil {
				t.Fatalf("a reload refuses what the agent already has: %v", err)
			}

			a.write("new.json", row.file("new"))
			_, err := a.Reload()
			if err == nil {
				t.Fatal("a reload accepts new ambiguous input")
			}
			text := err.Error()
			if !strings.Contains(text, "new.json:") || !strings.Contains(text, row.says) || strings.Contains(text, "moved.json") {
				t.Errorf("the error is %q, want only new.json with %s", text, row.says)
			}
		})
	}
}

// Only files can have a database check. If that changes, registrations need the rule of a reload.
func TestARegistrationCannotBringAnAmbiguousRule(t *testing.T) {
	a := startAgent(t, "", nil)

	status, reply := a.call("PUT", "/v1/agent/service/register", ambiguousRule("db", freshPort(t)))
	if status != http.StatusBadRequest {
		t.Errorf("the registration gets %d %q, want a refusal", status, reply)
	}
}

// Consul accepts such a check, and a refusal would take the program out of DNS.
func TestARegistrationMayHaveTLSKeysWithoutTLS(t *testing.T) {
	a := startAgent(t, "", nil)

	check := fmt.Sprintf(`{"TCP": "127.0.0.1:%d", "Interval": "1h", "TLSServerName": "a"}`, freshPort(t))
	a.mustPut("/v1/agent/service/register", `{"Name": "web", "Check": `+check+`}`)
	a.logged("tcp_use_tls")
}
