package agent

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/certs"
	"muster/contrib/testkit/testwait"
)

const denyWithRoot = `, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + rootToken + `"}`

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
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", files: aclFile(denyWithRoot)})
		server.awaitRoot()
		server.makeTokens()
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: aclFile(`, "default_policy": "deny", "enable_token_persistence": true`)})
		client.shows(as(rootToken, "/v1/agent/self"), 200, `"c1"`)
		for _, secret := range []string{"", "unknown", webToken} {
			if got := client.status("PUT", as(secret, "/v1/agent/token/agent"), `{"Token": "x"}`); got != 403 {
				t.Errorf("token %q sets the agent's token: status %d", secret, got)
			}
		}
		client.mustPut(as(rootToken, "/v1/agent/token/agent"), `{"Token": "`+agentToken+`"}`)
		client.mustPut(as(webToken, "/v1/agent/service/register"), `{"Name": "web", "Address": "192.0.2.1", "Check": {"CheckID": "up", "TTL": "1h", "Status": "passing"}}`)
		c.everywhere("registered", "web.service.consul", "192.0.2.1")

		server.revoke(webToken)
		for _, restart := range []bool{false, true} {
			if restart {
				c.kill(client)
				client = c.restartInPlace(client)
				client.awaitRoot()
			}
			client.mustPut(as(rootToken, "/v1/agent/check/fail/up"), "")
			testwait.NoError(t, "the failure arrives", func() error {
				if k := server.node.State.Snapshot().Check("c1", "up"); k.Status != catalog.Critical {
					return fmt.Errorf("the check is %s", k.Status)
				}
				return nil
			})
			client.mustPut(as(rootToken, "/v1/agent/check/pass/up"), "")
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
		client.mustPut(as(rootToken, "/v1/agent/service/deregister/web"), "")
		c.everywhere("deregistered", "web.service.consul", "")
		client.shows(as(rootToken, "/metrics"), 200, "muster_acl_refused_registrations 0")
	})
}

// A client with laxer settings than its servers' shows nothing that they hide, also after a restart without them.
func TestLaxClientFollowsItsServers(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", files: aclFile(denyWithRoot)})
		server.awaitRoot()
		server.makeTokens()
		server.mustPut(as(rootToken, "/v1/catalog/register"), `{"Node": "x", "Address": "192.0.2.9", "Service": {"Service": "web"}}`)
		const tokens = `, "tokens": {"agent": "` + rootToken + `", "config_file_service_registration": "` + rootToken + `", "agent_recovery": "rescue"}`
		closed := func(client *testAgent, modes ...string) {
			t.Helper()
			client.shows(as(rootToken, "/v1/catalog/services?stale"), 200, `"web"`)
			for _, mode := range modes {
				client.want("GET", "/v1/catalog/services"+mode, "", 200, "{}")
				client.shows(as(webToken, "/v1/catalog/services"+mode), 200, `"web"`)
			}
			client.shows("/v1/dns/explain?name=web", 403, "Permission denied")
			client.shows(as("rescue", "/v1/agent/self"), 200, client.name)
			client.shows(as("rescue", "/v1/agent/members"), 200, client.name)
			client.want("GET", "/v1/agent/members", "", 200, "[]")
			for _, write := range [][2]string{
				{"service/register", `{"Name": "web", "Check": {"CheckID": "up", "TTL": "1h"}}`},
				{"check/fail/up"}, {"service/maintenance/web?enable=true"}, {"service/deregister/web"},
			} {
				path, body := "/v1/agent/"+write[0], write[1]
				if got := client.status("PUT", path, body); got != 403 {
					t.Errorf("%s at %s without a token: status %d", path, client.name, got)
				}
				client.mustPut(as(webToken, path), body)
			}
			client.resolves("DNS", "web.service.consul", "192.0.2.9")
		}
		var clients []*testAgent
		for name, settings := range map[string]string{"same": `, "default_policy": "deny"`, "allow": ``, "report": `, "default_policy": "deny", "report_only": true`} {
			client := c.start(setup{name: name, client: true, dataDir: t.TempDir(), files: aclFile(settings + tokens), tweak: shortHold})
			testwait.Equal(t, name+" serves reads", true, client.role.(*clientRole).following)
			closed(client, "", "?stale", "?cached", "?consistent")
			client.want("GET", as("rescue", "/v1/catalog/nodes"), "", 403, "ACL not found")
			client.shows(as(rootToken, "/v1/agent/members"), 200, `"s1"`)
			if got := client.status("PUT", "/v1/agent/force-leave/s1", ""); got != 403 {
				t.Errorf("force-leave at %s without a token: status %d", name, got)
			}
			clients = append(clients, client)
		}

		c.kill(server)
		for _, client := range clients {
			if err := client.Close(); err != nil {
				t.Fatal(err)
			}
			delete(c.by, client.name)
			closed(c.restartInPlace(client), "?stale", "?cached")
		}
	})
}

// A registration that the default token has allowed outlives that token.
func TestLaxClientChangesItsDefaultToken(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", files: aclFile(denyWithRoot)})
		server.awaitRoot()
		server.makeTokens()
		files := aclFile(`, "tokens": {"agent": "` + rootToken + `", "default": "` + webToken + `"}`)
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: files})
		testwait.Equal(t, "the client serves reads", true, client.role.(*clientRole).following)
		client.mustPut("/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1"}`)
		c.everywhere("registered", "web.service.consul", "192.0.2.1")

		client.mustPut(as(rootToken, "/v1/agent/token/default"), `{"Token": "`+rootToken+`"}`)
		server.revoke(webToken)
		client.mustPut("/v1/agent/service/maintenance/web?enable=true", "")
		c.everywhere("in maintenance", "web.service.consul", "")
	})
}

// An earlier release saved the catalog without the servers' mode. The client does not guess it.
func TestClientWithoutSavedMode(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		files := aclFile(`, "tokens": {"initial_management": "` + rootToken + `", "agent": "` + rootToken + `"}`)
		server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: files})
		server.awaitRoot()
		c.external("web", "192.0.2.1")
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: files, tweak: shortHold})
		const services = "/v1/catalog/services?stale"
		client.shows(services, 200, `"web"`)
		c.kill(server)
		if err := errors.Join(client.Close(), os.Remove(filepath.Join(client.setup.dataDir, "acl-mode"))); err != nil {
			t.Fatal(err)
		}
		delete(c.by, "c1")

		client = c.restartInPlace(client)
		client.want("GET", services, "", 500, "no server has told this agent its ACL mode yet; try again")
		client.shows(as(rootToken, services), 200, `"web"`)
		client.mustPut("/v1/agent/service/register", `{"Name": "db", "Check": {"CheckID": "up", "TTL": "1h"}}`)
		client.mustPut("/v1/agent/check/pass/up", "")
		client.mustPut(as(rootToken, "/v1/agent/service/maintenance/db?enable=true"), "")
		client.resolves("DNS", "web.service.consul", "192.0.2.1")
		c.restartInPlace(server)
		client.shows(services, 200, `"web"`)
	})
}

// A client that already refuses what its servers only report leaves plain reads to them.
func TestStrictClientForwards(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		c.start(setup{name: "s1", files: aclFile(denyWithRoot + `, "report_only": true`)}).awaitRoot()
		c.external("web", "192.0.2.1")
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: aclFile(denyWithRoot)})
		client.shows(as(rootToken, "/v1/catalog/services?stale"), 200, `"web"`)
		testwait.Equal(t, "the copy is current", true, client.role.(*clientRole).place.Following)
		client.want("GET", "/v1/catalog/services?stale", "", 200, "{}")
		if _, text := client.call("GET", "/v1/catalog/services", ""); !strings.Contains(text, `"web"`) {
			t.Errorf("a plain read: %s", text)
		}
	})
}

// A client without an acl block follows the servers when they turn ACLs on and off.
func TestClientFollowsAnnouncedMode(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		ca.issue("s1", certs.RoleServer)
		ca.issue("c1", certs.RoleClient)
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: ca.files("c1")})
		c.awaitStable()
		c.external("web", "192.0.2.1")
		server.mustPut("/v1/kv/secret", "hidden")
		const services = "/v1/catalog/services?stale"
		client.shows(services, 200, `"web"`)

		turn := func(files map[string]string, mode string) {
			t.Helper()
			c.kill(server)
			server.setup.files = ca.files("s1")
			maps.Copy(server.setup.files, files)
			server = c.restartInPlace(server)
			testwait.Equal(t, "the client's mode", mode, func() string { return client.announced.Mode().String() })
			client.resolves("DNS in mode "+mode, "web.service.consul", "192.0.2.1")
		}
		turn(aclFile(denyWithRoot+`, "report_only": true`), "deny+report")
		client.awaitRoot()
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
		server.mustPut(as(rootToken, "/v1/catalog/register"), `{"Node": "late", "Address": "192.0.2.9"}`)
		if rest, _ := io.ReadAll(events); strings.Contains(string(rest), "192.0.2.9") {
			t.Errorf("a stream that was opened earlier reveals a node: %s", rest)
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
	})
}

// startWithRules starts a server with default deny. Its agent token has the policy "agents" with the given rules.
func startWithRules(t *testing.T, rules, config string) *testAgent {
	files := aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + agentToken + `"}`)
	files["more.json"] = config
	a := startAgent(t, t.TempDir(), files)
	a.awaitRoot()
	a.mustPut(as(rootToken, "/v1/acl/policy"), fmt.Sprintf(`{"ID": %q, "Name": "agents", "Rules": %q}`, agentsPolicy, rules))
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+agentToken+`", "Policies": [{"Name": "agents"}]}`)
	return a
}

const (
	agentsPolicy = "20000000-0000-4000-8000-000000000001"
	ownNode      = `node "n1" { policy = "write" } `
)

func (a *testAgent) setRules(rules string) {
	a.t.Helper()
	a.mustPut(as(rootToken, "/v1/acl/policy/"+agentsPolicy), fmt.Sprintf(`{"Name": "agents", "Rules": %q}`, rules))
}

// showsRoot polls a path with the root token until the response contains want, and returns the response.
func (a *testAgent) showsRoot(path, want string) (text string) {
	a.t.Helper()
	testwait.NoError(a.t, path, func() error {
		if _, text = a.call("GET", as(rootToken, path), ""); !strings.Contains(text, want) {
			return fmt.Errorf("%s, want %s", text, want)
		}
		return nil
	})
	return text
}

func TestAliasReadsWithItsToken(t *testing.T) {
	const web = ownNode + `service "web" { policy = "write" } `
	a := startWithRules(t, web, `{}`)
	a.mustPut(as(rootToken, "/v1/catalog/register"), `{"Node": "n1", "SkipNodeUpdate": true, "Address": "127.0.0.1"}`)
	a.mustPut(as(rootToken, "/v1/agent/service/register"), `{"Name": "db", "Check": {"CheckID": "up", "TTL": "1h"}}`)
	a.mustPut(as(rootToken, "/v1/agent/check/warn/up?note=s3cret"), "")
	a.mustPut(as(agentToken, "/v1/agent/service/register"), `{"Name": "web", "Check": {"AliasService": "db"}}`)
	if text := a.showsRoot("/v1/agent/health/service/id/web", "the target is warning"); strings.Contains(text, "s3cret") {
		t.Errorf("the alias shows the output: %s", text)
	}
	a.setRules(web + `service "db" { policy = "read" }`)
	a.showsRoot("/v1/agent/health/service/id/web", "s3cret")
}

func TestObserverNeedsTheService(t *testing.T) {
	target, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	const reads = ownNode + `service_prefix "" { policy = "read" } `
	a := startWithRules(t, reads+`service "db" { policy = "deny" }`, `{"external_probes": {"enabled": true, "allow_networks": ["127.0.0.1"]}}`)
	for _, name := range []string{"db", "web"} {
		a.mustPut(as(rootToken, "/v1/catalog/register"), fmt.Sprintf(`{"Node": "ext", "Address": "127.0.0.1", "Service": {"Service": %[1]q},
			"Check": {"Name": %[1]q, "ServiceID": %[1]q, "Status": "warning", "Definition": {"TCP": %[2]q, "Interval": "1s"}}}`, name, target.Addr()))
	}
	a.showsRoot("/v1/health/checks/web", `"Status":"passing"`)
	a.showsRoot("/v1/catalog/observers/ext", `lacks permission 'service:read' on \"db\"`)
	a.showsRoot("/v1/health/checks/db", `"Status":"warning"`)
	verdict := &command.Observe{Node: "ext", CheckID: "db", Observer: "n1", Status: catalog.Critical}
	if _, err := a.applier().Apply(t.Context(), verdict); catalog.CodeOf(err) != catalog.Denied {
		t.Errorf("a verdict on db: %v", err)
	}
	testwait.Until(t, "the warning in the log", func() bool {
		return strings.Contains(a.log.String(), "lacks a permission for external probes")
	})
	a.setRules(reads)
	a.showsRoot("/v1/health/checks/db", `"Status":"passing"`)
}

func TestQueryQuotaOfParallelRequests(t *testing.T) {
	a := startWithRules(t, ownNode, `{}`)
	tag := `"` + strings.Repeat("a", 496) + `"`
	query := `{"Service": {"Service": "web", "Tags": [` + strings.Repeat(tag+",", 63) + tag + `]}}`
	if got := a.status("POST", "/v1/query", query); got != 403 {
		t.Errorf("anonymous: status %d", got)
	}
	var requests sync.WaitGroup
	for range 40 {
		requests.Go(func() {
			if code, text, err := a.try("POST", as(agentToken, "/v1/query"), query); err != nil || code != 200 && code != 403 {
				t.Error(code, text, err)
			}
		})
	}
	requests.Wait()
	if all, _ := a.node.State.Snapshot().PreparedQueries(); len(all) != 31 {
		t.Errorf("%d queries of 32 KiB are stored", len(all))
	}
}

// A reload says what a refused token does to each service in the files.
func TestReloadNamesRefusedServices(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		server := c.start(setup{name: "s1", files: aclFile(denyWithRoot)})
		server.awaitRoot()
		server.makeTokens()
		reload := func(services ...string) string {
			for _, name := range services {
				server.write(name+".json", fmt.Sprintf(`{"service": {"name": %q, "address": "192.0.2.1", "token": %q}}`, name, webToken))
			}
			_, reply := server.call("PUT", as(rootToken, "/v1/agent/reload"), "")
			return reply
		}
		reload("web")
		c.everywhere("registered", "web.service.consul", "192.0.2.1")

		server.revoke(webToken)
		reply := reload("db")

		for _, want := range []string{`DNS keeps service "web" as it was`, `DNS leaves out service "db"`} {
			if !strings.Contains(reply, want) {
				t.Errorf("the reply lacks %q: %s", want, reply)
			}
		}
	})
}
