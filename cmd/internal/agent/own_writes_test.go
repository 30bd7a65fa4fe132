package agent

import (
	"strings"
	"testing"
	"time"
)

// When a registration call returns, the agent's DNS and the catalog show the change.
func TestReadYourOwnWrites(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1)
	for _, a := range []*testAgent{c.by["c1"], c.servers()[0], c.servers()[1]} {
		const web = "web.service.consul"
		for i, step := range []struct{ path, body, address string }{
			{"/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1", "Check": {"CheckID": "ttl", "TTL": "1m", "Status": "passing"}}`, "192.0.2.1"},
			{"/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.2", "Check": {"CheckID": "ttl", "TTL": "1m", "Status": "passing"}}`, "192.0.2.2"},
			{"/v1/agent/check/fail/ttl", "", ""},
			{"/v1/agent/check/pass/ttl", "", "192.0.2.2"},
			{"/v1/agent/check/fail/ttl", "", ""},
			{"/v1/agent/check/pass/ttl", "", "192.0.2.2"},
			{"/v1/agent/maintenance?enable=true", "", ""},
			{"/v1/agent/maintenance?enable=false", "", "192.0.2.2"},
			{"/v1/agent/service/maintenance/web?enable=true", "", ""},
			{"/v1/agent/service/maintenance/web?enable=false", "", "192.0.2.2"},
			{"/v1/agent/check/register", `{"Name": "more", "ServiceID": "web", "TTL": "1m"}`, ""},
			{"/v1/agent/check/deregister/more", "", "192.0.2.2"},
			{"/v1/agent/service/deregister/web", "", ""},
		} {
			if code, body := a.call("PUT", step.path, step.body); code != 200 {
				t.Fatalf("%s: %d %s", step.path, code, body)
			}
			if got := a.lookup(web); got != step.address {
				t.Errorf("%s, step %d, %s: DNS says %q, want %q", a.name, i, step.path, got, step.address)
			}
			if _, body := a.call("GET", "/v1/health/service/web?passing", ""); strings.Contains(body, `"Address":"192`) != (step.address != "") {
				t.Errorf("%s, step %d, %s: the catalog says %s", a.name, i, step.path, body)
			}
		}
	}
}

// Without a leader, a registration succeeds and is synced later.
func TestRegisterWithoutLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	client := c.by["c1"]
	c.kill(c.by["s1"])
	began := time.Now()
	client.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1"}`, 200, "")
	if took := time.Since(began); took > ownWriteTimeout+3*time.Second {
		t.Errorf("took %v", took)
	}
	c.restart(c.by["s1"])
	client.resolves("after the server is back", "web.service.consul", "192.0.2.1")
}

// The agent's API shows tags that were overridden in the catalog.
func TestTagOverride(t *testing.T) {
	t.Parallel()
	a := startAgent(t, "", nil)
	a.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Tags": ["a"], "EnableTagOverride": true}`, 200, "")
	a.want("PUT", "/v1/catalog/register", `{"Node": "n1", "Address": "127.0.0.1", "SkipNodeUpdate": true, "Service": {"Service": "web", "Tags": ["b"], "EnableTagOverride": true}}`, 200, "true")
	if _, body := a.call("GET", "/v1/agent/service/web", ""); !strings.Contains(body, `"Tags":["b"]`) {
		t.Errorf("the agent says %s", body)
	}
}
