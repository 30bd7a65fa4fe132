package agent

import (
	"fmt"
	"maps"
	"testing"
)

func aclID(n int) string { return fmt.Sprintf("10000000-0000-4000-8000-%012d", n) }

// The permissions of the DNS token show in DNS answers, `muster why` and `muster doctor`.
func TestDNSByToken(t *testing.T) {
	a := startAgent(t, t.TempDir(), map[string]string{"a.json": `{
		"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root", "agent": "root"}},
		"services": [{"name": "web", "address": "192.0.2.1", "port": 80, "token": "root"}]}`})
	name := "web.service.consul"
	answered := func() string {
		r, err := a.ask(t.Context(), name)
		if r == nil {
			return err.Error()
		}
		return r.Rcode + " " + extended(r)
	}
	eventually(t, "without a token", "NOERROR ", answered)
	eventually(t, "the first token", "200", func() string {
		code, _ := a.call("GET", "/v1/acl/token/self?token=root", "")
		return fmt.Sprint(code)
	})
	for _, put := range []struct{ path, body string }{
		{"acl/policy", `{"Name": "nodes", "Rules": "node_prefix \"\" { policy = \"read\" }"}`},
		{"acl/token", `{"AccessorID": "` + aclID(2) + `", "SecretID": "` + aclID(3) + `", "Policies": [{"Name": "nodes"}]}`},
		{"agent/token/dns", `{"Token": "` + aclID(3) + `"}`},
	} {
		if code, text := a.call("PUT", "/v1/"+put.path+"?token=root", put.body); code != 200 {
			t.Fatal(put.path, code, text)
		}
	}
	eventually(t, "with a token that lacks a permission", "REFUSED 18", answered)
	if got, want := brief(a.explain("name=web.service.consul&token=root")), `REFUSED (token `+aclID(2)+` lacks service:read on "web")`; got != want {
		t.Errorf("explained as %s, want %s", got, want)
	}
	for query, answer := range map[string]string{"root": "NOERROR ", "unknown": "REFUSED 18", "": "REFUSED 18"} {
		name = "with-" + query + ".query.consul"
		body := fmt.Sprintf(`{"Name": "with-%s", "Token": %q, "Service": {"Service": "web"}}`, query, query)
		if code, text := a.call("POST", "/v1/query?token=root", body); code != 200 {
			t.Fatal(query, code, text)
		}
		eventually(t, "a query with the token "+query, answer, answered)
	}
	want := map[string]string{"dns_accessor": aclID(2), "dns_lacks": "service:read on all names"}
	got := a.reporter.Stats()["acl"]
	delete(got, "agent_accessor")
	if !maps.Equal(got, want) {
		t.Errorf("stats are %v, want %v", got, want)
	}
}
