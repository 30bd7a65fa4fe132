package agent

import (
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testhost"
)

// DNS follows a probe whose target fails and recovers.
func TestProbeDecidesAnswers(t *testing.T) {
	target, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := target.Addr().String()
	a := startAgent(t, "", map[string]string{"web.json": fmt.Sprintf(`{"service": {
		"name": "web", "address": "192.0.2.1", "check": {"tcp": %q, "interval": "100ms"}}}`, address)})
	a.resolves("at first", "web.service.consul", "192.0.2.1")
	target.Close()
	a.resolves("when broken", "web.service.consul", "")
	if target, err = net.Listen("tcp", address); err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	a.resolves("when mended", "web.service.consul", "192.0.2.1")
	_, text := a.call("GET", "/metrics", "")
	for _, series := range []string{"muster_failure_seen_to_applied_seconds_count 1", "muster_failure_seen_to_answer_seconds_count 1", `muster_checks{status="passing"} 1`} {
		if !strings.Contains(text, series+"\n") {
			t.Errorf("no series %s", series)
		}
	}
}

func TestRegistrationOverHTTP(t *testing.T) {
	a := startAgent(t, "", nil)
	a.want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1","Check":{"TTL":"1h"}}`, 200, "")
	a.want("PUT", "/v1/agent/check/pass/service:web?note=fine", "", 200, "") // no wait: the runner must already know the check
	a.resolves("after a heartbeat", "web.service.consul", "192.0.2.1")
	a.want("PUT", "/v1/agent/service/maintenance/web?enable=true&reason=upgrade", "", 200, "")
	a.resolves("in maintenance", "web.service.consul", "")
	a.want("PUT", "/v1/agent/service/maintenance/web?enable=false", "", 200, "")
	a.resolves("out of maintenance", "web.service.consul", "192.0.2.1")
	a.want("PUT", "/v1/agent/service/deregister/web", "", 200, "")
	a.resolves("deregistered", "web.service.consul", "")
}

func TestEditedCheckKeepsItsStatusAndSessions(t *testing.T) {
	files := func(ttl string) string {
		return fmt.Sprintf(`{"services": [{"name": "up", "address": "192.0.2.1", "check": {"ttl": %[1]q}},
			{"name": "down", "address": "192.0.2.2", "check": {"ttl": %[1]q, "status": "passing"}}]}`, ttl)
	}
	a := startAgent(t, "", map[string]string{"a.json": files("1h")})
	a.want("PUT", "/v1/agent/check/pass/service:up", "", 200, "")
	a.want("PUT", "/v1/agent/check/fail/service:down", "", 200, "")
	a.resolves("before", "up.service.consul", "192.0.2.1")
	var session struct{ ID string }
	_, body := a.call("PUT", "/v1/session/create", `{"NodeChecks": [], "ServiceChecks": [{"ID": "service:up"}]}`)
	if err := json.Unmarshal([]byte(body), &session); err != nil {
		t.Fatal(body)
	}
	a.write("a.json", files("2h"))
	if _, err := a.Reload(); err != nil {
		t.Fatal(err)
	}
	a.want("PUT", "/v1/agent/service/register", `{"Name": "up", "Address": "192.0.2.3", "Check": {"TTL": "3h", "Notes": "new"}}`, 200, "")
	a.resolves("after", "up.service.consul", "192.0.2.3")
	a.resolves("failed", "down.service.consul", "")
	if _, body := a.call("GET", "/v1/session/info/"+session.ID, ""); !strings.Contains(body, session.ID) {
		t.Errorf("the session ended: %s", body)
	}
}

func TestRegisteringAgainRestartsTheTTL(t *testing.T) {
	a := startAgent(t, "", nil)
	for id, r := range map[string]struct{ path, body string }{
		"service:web": {"/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h"}}`},
		"alone":       {"/v1/agent/check/register", `{"Name": "alone", "TTL": "1h"}`},
	} {
		a.want("PUT", r.path, r.body, 200, "")
		a.want("PUT", "/v1/agent/check/pass/"+id, "", 200, "")
		again := time.Now()
		a.want("PUT", r.path, r.body, 200, "")
		if left := a.runner.Next(id).Sub(again); left < time.Hour {
			t.Errorf("%s expires %v after it was registered again", id, left)
		}
	}
}

func TestListenerWatchCanBeTurnedOff(t *testing.T) {
	testhost.NeedLinux(t, "watches listening sockets")

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for key, want := range map[string]catalog.ListenerState{"": catalog.ListenerWatched, `"disable_listener_watch": true,`: catalog.ListenerOff} {
		a := startAgent(t, "", map[string]string{"a.json": fmt.Sprintf(
			`{%s "service": {"name": "web", "address": "192.0.2.1", "check": {"tcp": ":%d", "interval": "1h"}}}`, key, l.Addr().(*net.TCPAddr).Port)})
		a.resolves("listening", "web.service.consul", "192.0.2.1")
		if _, body := a.call("GET", "/v1/agent/checks/standing", ""); !strings.Contains(body, fmt.Sprintf(`"Listener":%q`, want)) {
			t.Errorf("want %s in %s", want, body)
		}
		checks := a.explain("name=web.service.consul").Names[0].Considered[0].Checks
		if got := checks[len(checks)-1]; got.Listener != string(want) || got.ListenerWhy != want.Describe() {
			t.Errorf("explained as %+v, want %q", got, want)
		}
	}
}

// When a registration call returns, the agent's DNS and the catalog show the change.
func TestReadYourOwnWrites(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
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
	})
}

// Without a leader, a registration succeeds and is synced later.
func TestRegisterWithoutLeader(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		// The call must not wait for the hold timeout.
		c := setup{tweak: func(cfg *config.Config) { cfg.RPCHoldTimeout = time.Hour }}.startCluster(t, 1, 1)
		client := c.by["c1"]
		c.kill(c.by["s1"])
		client.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1"}`, 200, "")
		c.restartInPlace(c.by["s1"])
		client.resolves("after the server is back", "web.service.consul", "192.0.2.1")
	})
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

// A client registers named ports as a server does.
func TestClientsKeepNamedPorts(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		c.by["s1"].awaitLatestLevel()
		client := c.by["c1"]
		client.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Ports": [{"Name": "http", "Port": 80, "Default": true}]}`, 200, "")
		if _, body := client.call("GET", "/v1/health/service/web", ""); !strings.Contains(body, `"Ports":[{"Name":"http","Port":80,"Default":true}]`) {
			t.Errorf("the catalog says %s", body)
		}
	})
}

// Agents re-register rows that are deleted from the catalog directly.
func TestDeletedRowsReturn(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		for _, name := range []string{"c1", "s2"} {
			a := c.by[name]
			a.want("PUT", "/v1/agent/service/register", `{"Name":"web-`+name+`","Address":"192.0.2.1","Check":{"TTL":"1h","Status":"passing"}}`, 200, "")
			c.everywhere("registered", "web-"+name+".service.consul", "192.0.2.1")
			for what, body := range map[string]string{
				"service": `{"Node":"` + name + `","ServiceID":"web-` + name + `"}`,
				"node":    `{"Node":"` + name + `"}`,
			} {
				before := c.by["s1"].node.State.Applied()
				c.by["s1"].want("PUT", "/v1/catalog/deregister", body, 200, "true")
				if c.by["s1"].node.State.Applied() == before {
					t.Errorf("nothing was deleted with the %s of %s", what, name)
				}
				c.everywhere(what+" deleted", "web-"+name+".service.consul", "192.0.2.1")
				c.everywhere(what+" deleted", name+".node.consul", a.addr())
			}
			// What the agent itself deregisters stays deleted.
			a.want("PUT", "/v1/agent/service/deregister/web-"+name, "", 200, "")
			c.everywhere("deregistered", "web-"+name+".service.consul", "")
		}
		c.awaitStable()
		c.awaitEqualCatalogs()
	})
}
