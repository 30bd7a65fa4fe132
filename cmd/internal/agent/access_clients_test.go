package agent

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"muster/catalog"
	"muster/consensus/certs"
)

const denyWithRoot = `, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + rootToken + `"}`

// shows polls a path until the response has the status and contains the text.
func (a *testAgent) shows(path string, status int, text string) {
	a.t.Helper()
	await(a.t, path, func() error {
		if code, body := a.call("GET", path, ""); code != status || !strings.Contains(body, text) {
			return fmt.Errorf("%d %.2000s, want %d with %q", code, body, status, text)
		}
		return nil
	})
}

// restartInPlace restarts a stopped agent on its old ports, so that the others find it immediately.
func (c *testCluster) restartInPlace(a *testAgent) *testAgent {
	c.t.Helper()
	again := a.setup
	again.after = a
	return c.start(again)
}

func (a *testAgent) revoke(secret string) {
	a.t.Helper()
	var own struct{ AccessorID string }
	_, text := a.call("GET", as(secret, "/v1/acl/token/self"), "")
	if err := json.Unmarshal([]byte(text), &own); err != nil {
		a.t.Fatal(text, err)
	}
	a.want("DELETE", as(rootToken, "/v1/acl/token/"+own.AccessorID), "", 200, "true")
}

// A new client gets its agent token through a management token. A service whose token is revoked still leaves DNS when
// its check fails.
func TestFirstTokenAndRevokedToken(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	server := c.start(setup{name: "s1", files: aclFile(denyWithRoot)})
	server.hasRoot()
	server.makeTokens()
	client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: aclFile(`, "default_policy": "deny", "enable_token_persistence": true`)})
	client.shows(as(rootToken, "/v1/agent/self"), 200, `"c1"`)
	for _, secret := range []string{"", "unknown", webToken} {
		if got := client.status("PUT", as(secret, "/v1/agent/token/agent"), `{"Token": "x"}`); got != 403 {
			t.Errorf("token %q sets the agent's token: status %d", secret, got)
		}
	}
	client.makes(as(rootToken, "/v1/agent/token/agent"), `{"Token": "`+agentToken+`"}`)
	client.makes(as(webToken, "/v1/agent/service/register"), `{"Name": "web", "Address": "192.0.2.1", "Check": {"CheckID": "up", "TTL": "1h", "Status": "passing"}}`)
	c.everywhere("registered", "web.service.consul", "192.0.2.1")

	server.revoke(webToken)
	for _, restart := range []bool{false, true} {
		if restart {
			c.kill(client)
			client = c.restartInPlace(client)
			client.hasRoot()
		}
		client.makes(as(rootToken, "/v1/agent/check/fail/up"), "")
		await(t, "the failure arrives", func() error {
			if k := server.node.State.Snapshot().Check("c1", "up"); k.Status != catalog.Critical {
				return fmt.Errorf("the check is %s", k.Status)
			}
			return nil
		})
		client.makes(as(rootToken, "/v1/agent/check/pass/up"), "")
		c.everywhere("recovered", "web.service.consul", "192.0.2.1")
		client.shows(as(rootToken, "/v1/dns/explain?name=web"), 200, `cannot register instance \"web\": ACL not found`)
		client.shows(as(rootToken, "/v1/agent/self"), 200, `"refused service web":"ACL not found"`)
		client.shows(as(rootToken, "/metrics"), 200, "muster_acl_refused_registrations 1")
	}
	for _, path := range []string{"/v1/agent/check/deregister/up", "/v1/agent/service/maintenance/web?enable=false"} {
		if got := client.status("PUT", as(agentToken, path), ""); got != 403 {
			t.Errorf("%s with the node's token: status %d", path, got)
		}
	}
	if got := client.status("PUT", as(agentToken, "/v1/catalog/deregister"), `{"Node": "c1", "CheckID": "up"}`); got != 403 {
		t.Errorf("the node's token removes a service's check: status %d", got)
	}
	client.makes(as(rootToken, "/v1/agent/service/deregister/web"), "")
	c.everywhere("deregistered", "web.service.consul", "")
	client.shows(as(rootToken, "/metrics"), 200, "muster_acl_refused_registrations 0")
}

// A client without an acl block follows the servers when they turn ACLs on and off.
func TestClientFollowsAnnouncedMode(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	ca.issue("s1", certs.RoleServer)
	ca.issue("c1", certs.RoleClient)
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
	client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: ca.files("c1")})
	c.settled()
	c.external("web", "192.0.2.1")
	server.makes("/v1/kv/secret", "hidden")
	const services = "/v1/catalog/services?stale"
	client.shows(services, 200, `"web"`)

	turn := func(files map[string]string, mode string) {
		t.Helper()
		c.kill(server)
		server.setup.files = ca.files("s1")
		maps.Copy(server.setup.files, files)
		server = c.restartInPlace(server)
		eventually(t, "the client's mode", mode, func() string { return client.announced.Mode().String() })
		client.resolves("DNS in mode "+mode, "web.service.consul", "192.0.2.1")
	}
	turn(aclFile(denyWithRoot+`, "report_only": true`), "deny+report")
	client.hasRoot()
	client.shows(services, 200, `"web"`)
	stream, err := client.http.Get("http://" + client.Agent.http.Addrs()[0].String() + "/v1/events/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	events := bufio.NewReader(stream.Body)
	if _, err := events.ReadString('\n'); err != nil {
		t.Fatal(err)
	}

	turn(aclFile(denyWithRoot), "deny")
	server.makes(as(rootToken, "/v1/catalog/register"), `{"Node": "late", "Address": "192.0.2.9"}`)
	if rest, _ := io.ReadAll(events); strings.Contains(string(rest), "192.0.2.9") {
		t.Errorf("a stream from before tells of a node: %s", rest)
	}
	const tree = `[{"KV": {"Verb": "get-tree", "Key": ""}}]`
	client.want("PUT", "/v1/txn", tree, 200, `{"Results":[],"Errors":null}`)
	if _, body := client.call("PUT", as(rootToken, "/v1/txn"), tree); !strings.Contains(body, `"secret"`) {
		t.Errorf("a transaction with a token: %s", body)
	}
	closed := func() {
		t.Helper()
		client.want("GET", services, "", 200, "{}")
		client.want("GET", "/v1/prometheus/sd?stale", "", 200, "[]")
		client.shows("/v1/dns/explain?name=web", 403, "Permission denied")
		client.shows(as(rootToken, services), 200, `"web"`)
		client.shows("/v1/agent/members", 200, `"acl":"off"`)
		client.resolves("DNS", "web.service.consul", "192.0.2.1")
	}
	closed()
	c.kill(server)
	c.kill(client)
	client = c.restartInPlace(client)
	closed()

	server = c.restartInPlace(server)
	turn(nil, "off")
	client.shows(services, 200, `"web"`)
}
