package agent

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/consensus/certs"
	"muster/contrib/testkit/testwait"
)

const (
	rootToken  = "10000000-0000-4000-8000-000000000001"
	agentToken = "10000000-0000-4000-8000-000000000002"
	webToken   = "10000000-0000-4000-8000-000000000003"
)

// aclFile returns a config file that enables ACLs.
func aclFile(more string) map[string]string {
	return map[string]string{"acl.json": `{"acl": {"enabled": true` + more + `}}`}
}

// as adds a token to a path.
func as(token, path string) string {
	sign := "?"
	if strings.Contains(path, "?") {
		sign = "&"
	}
	return path + sign + "token=" + token
}

// makeTokens bootstraps ACLs, and creates a token for agents and one for the service web.
func (c *testCluster) makeTokens(a *testAgent) {
	c.t.Helper()
	a.awaitLatestLevel()
	a.mustPut("/v1/acl/bootstrap", `{"BootstrapSecret": "`+rootToken+`"}`)
	a.makeTokens()
}

func (a *testAgent) makeTokens() {
	a.t.Helper()
	a.mustPut(as(rootToken, "/v1/acl/policy"), `{"Name": "agents", "Rules": "node_prefix \"\" { policy = \"write\" } service_prefix \"\" { policy = \"read\" }"}`)
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+agentToken+`", "Policies": [{"Name": "agents"}]}`)
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+webToken+`", "ServiceIdentities": [{"ServiceName": "web"}]}`)
}

// awaitRoot waits for the initial management token.
func (a *testAgent) awaitRoot() {
	a.t.Helper()
	testwait.NoError(a.t, "the management token", func() error {
		if !a.node.State.Snapshot().ACL().HasSecret(rootToken) {
			return fmt.Errorf("is missing")
		}
		return nil
	})
}

// ACLs are turned on in a running cluster, agent by agent: first with default allow, then with default deny. Running
// agents answer for each other's services throughout, and no agent loses a registration.
func TestSwitchToACLs(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		addresses := map[string]string{"c1": "10.0.0.1", "s1": "10.0.0.2"} // one service on each of two agents
		complete := func(when string) {
			t.Helper()
			for node, address := range addresses {
				c.everywhere(when, "on-"+node+".service.consul", address)
			}
		}
		for node, address := range addresses {
			c.by[node].mustPut("/v1/agent/service/register", `{"Name": "on-`+node+`", "Address": "`+address+`"}`)
		}
		complete("registered")

		turn := func(step string, files map[string]string) {
			for _, name := range []string{"s1", "s2", "s3", "c1"} {
				old, others := c.by[name], map[string]string{}
				delete(c.by, name)
				for node, address := range addresses {
					if node != name {
						others["on-"+node+".service.consul"] = address
					}
				}
				stop := c.watch(step+", while "+name+" restarts", others)
				if err := old.Close(); err != nil {
					t.Error(err)
				}
				again := old.setup
				again.files, again.after = files, old // an agent on new ports would be considered failed at first
				c.start(again)
				stop()
				c.awaitStable()
				complete(step + ", after " + name + " restarted")
			}
		}
		turn("allow", aclFile(`, "enable_token_persistence": true`))
		c.makeTokens(c.by["s2"])
		for _, a := range c.running() {
			a.mustPut(as(rootToken, "/v1/agent/token/agent"), `{"Token": "`+agentToken+`"}`)
			a.mustPut(as(rootToken, "/v1/agent/token/config_file_service_registration"), `{"Token": "`+rootToken+`"}`)
		}
		turn("deny", aclFile(`, "enable_token_persistence": true, "default_policy": "deny"`))

		for _, a := range c.running() {
			if got := a.status("PUT", "/v1/kv/a", "1"); got != 403 {
				t.Errorf("%s: a write without a token has status %d", a.name, got)
			}
			if got := a.status("PUT", as(rootToken, "/v1/kv/a"), "1"); got != 200 {
				t.Errorf("%s: a write with a token has status %d", a.name, got)
			}
		}
	})
}

// watch resolves names on every running agent continuously until stop is called.
func (c *testCluster) watch(when string, want map[string]string) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var watchers sync.WaitGroup
	for _, a := range c.running() {
		watchers.Go(func() {
			for wait.Sleep(ctx, 2*time.Millisecond) == nil {
				for name, address := range want {
					if got := a.lookup(name); got != address {
						c.t.Errorf("%s: %s resolves %s to %q", when, a.name, name, got)
						return
					}
				}
			}
		})
	}
	return func() { cancel(); watchers.Wait() }
}

// The server port authorizes forwarded requests with the token of the context, or else with the agent's own.
func TestServerPortWithACLs(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: aclFile(denyWithRoot)}.startCluster(t, 1, 1)
		server, client := c.by["s1"], c.by["c1"]
		server.awaitLatestLevel()
		client.awaitRoot()
		client.makeTokens()

		token := &command.ChangeACL{Change: acl.Change{DeleteToken: "10000000-0000-4000-8000-00000000000f"}}
		checked := *token
		checked.Checked = true
		key := &command.SetKey{Key: []byte("a"), Value: []byte("1")}
		node := func(name string) command.Command {
			return &command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.9"}}
		}
		for _, tc := range []struct {
			name   string
			secret string
			write  command.Command
			want   catalog.Code
		}{
			{"a key without a token", "", key, catalog.Denied},
			{"a key with an unknown token", "unknown", key, catalog.Denied},
			{"a key with that of a service", webToken, key, catalog.Denied},
			{"a key with all permissions", rootToken, key, ""},
			{"a node with that of agents", agentToken, node("n9"), ""},
			{"a node with that of a service", webToken, node("n8"), catalog.Denied},
			{"one refused command in a batch", agentToken, &command.Batch{Commands: []command.Command{node("n7"), key}}, catalog.Denied},
			{"a token without permission", agentToken, token, catalog.Denied},
			{"a token that is said to be checked", rootToken, &checked, catalog.Denied},
			{"the same within a batch", rootToken, &command.Batch{Commands: []command.Command{&checked}}, catalog.Denied},
		} {
			_, err := client.forwarder.Apply(acl.WithSecret(t.Context(), tc.secret), tc.write)
			if got := catalog.CodeOf(err); got != tc.want {
				t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
			}
		}
		if server.node.State.Snapshot().Node("n7") != nil {
			t.Error("a part of a batch was written that was refused")
		}

		for secret, allowed := range map[string]bool{"": false, "unknown": false, webToken: false, agentToken: true, rootToken: true} {
			feed, err := client.forwarder.Feed(acl.WithSecret(t.Context(), secret), "", 0, false)
			if (err == nil) != allowed {
				t.Errorf("the feed with token %q: %v", secret, err)
			}
			if err == nil {
				feed.Close()
			}
		}
	})
}

// A change feed ends when its token is revoked.
func TestFeedEndsWithItsToken(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: aclFile(denyWithRoot)}.startCluster(t, 1, 1)
		server, client := c.by["s1"], c.by["c1"]
		server.awaitRoot()
		server.makeTokens()
		feed, err := client.forwarder.Feed(acl.WithSecret(t.Context(), agentToken), "", 0, false)
		if err != nil {
			t.Fatal(err)
		}
		defer feed.Close()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for buffer := make([]byte, 4096); err == nil; {
				_, err = feed.Read(buffer)
			}
		}()
		server.revoke(agentToken)
		<-ended
	})
}

// An agent with a certificate from the CA gets the catalog before it has a token.
func TestCertificateAuthorizesFeed(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		ca := newTestCA(t)
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		for _, name := range []string{"s1", "c1"} {
			role, token := certs.RoleClient, ""
			if name == "s1" {
				role, token = certs.RoleServer, rootToken
			}
			ca.issue(name, role)
			s := setup{name: name, client: name != "s1", dataDir: t.TempDir(), files: ca.files(name)}
			maps.Copy(s.files, aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "`+rootToken+`", "agent": "`+token+`"}`))
			c.start(s)
		}
		c.everywhere("a certificate will do", "s1.node.consul", c.by["s1"].addr())
		if got := c.by["c1"].status("PUT", "/v1/kv/a", "1"); got != 403 {
			t.Errorf("a write without a token has status %d", got)
		}
	})
}

// A refused registration does not block the allowed ones. Tokens of registrations are saved in separate files and
// survive a restart.
func TestRegistrationsWithACLs(t *testing.T) {
	files := aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + agentToken + `"}`)
	files["services.json"] = `{"services": [{"name": "web", "id": "w1", "token": "` + webToken + `", "check": {"ttl": "1h", "status": "passing"}}, {"name": "db"}]}`
	a := startAgent(t, t.TempDir(), files)
	a.awaitRoot()
	has := func(service string, want bool) {
		t.Helper()
		testwait.NoError(t, service, func() error {
			if got := a.node.State.Snapshot().Instance("n1", service) != nil; got != want {
				return fmt.Errorf("registered: %v", got)
			}
			return nil
		})
	}
	a.makeTokens()
	has("w1", true)
	has("db", false)
	a.mustPut(as(webToken, "/v1/agent/service/register"), `{"Name": "web", "ID": "w2", "Token": "of no use"}`)
	has("w2", true)
	if got := a.status("PUT", as(webToken, "/v1/agent/service/register"), `{"Name": "db"}`); got != 403 {
		t.Errorf("a service that the token may not write: status %d", got)
	}

	kept, err := filepath.Glob(filepath.Join(a.dataDir, "local", "tokens", "*"))
	if err != nil || len(kept) != 1 {
		t.Fatal(kept, err)
	}
	records, err := filepath.Glob(filepath.Join(a.dataDir, "local", "services", "*"))
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	if text, err := os.ReadFile(records[0]); err != nil || strings.Contains(string(text), "Token") {
		t.Errorf("older versions cannot read the record: %s, %v", text, err)
	}
	if info, err := os.Stat(kept[0]); err != nil || info.Mode().Perm() != 0o600 {
		t.Error(info, err)
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	if log := a.log.String(); strings.Contains(log, webToken) || strings.Contains(log, rootToken) || strings.Contains(log, agentToken) {
		t.Error("the log has a token")
	}
	a = a.setup.start(t)
	a.mustPut(as(rootToken, "/v1/catalog/deregister"), `{"Node": "n1", "ServiceID": "w2"}`)
	has("w2", true) // registered again with the saved token
	a.mustPut(as(rootToken, "/v1/agent/token/config_file_service_registration"), `{"Token": "`+rootToken+`"}`)
	has("db", true)
}

// Report-only mode allows everything except ACL changes, and the metrics count what would be refused.
func TestReportOnly(t *testing.T) {
	a := startAgent(t, "", aclFile(`, "default_policy": "deny", "report_only": true`))
	a.awaitLatestLevel()
	for path, want := range map[string]int{"/v1/kv/a": 200, as("unknown", "/v1/kv/b"): 200, "/v1/acl/policy": 403} {
		if got := a.status("PUT", path, `{"Name": "p"}`); got != want {
			t.Errorf("%s: status %d, want %d", path, got, want)
		}
	}
	_, text := a.call("GET", "/v1/agent/metrics?format=prometheus", "")
	for _, series := range []string{`{level="write",outcome="reported",resource="key"} `, `{level="write",outcome="refused",resource="acl"} `} {
		if _, count, _ := strings.Cut(text, "muster_acl_refusals_total"+series); count == "" || count[0] == '0' {
			t.Errorf("%s counts nothing", series)
		}
	}
}

// Tokens set over HTTP override the configured ones. They survive a reload only with token persistence.
func TestOwnTokens(t *testing.T) {
	for _, keeps := range []bool{true, false} {
		files := aclFile(fmt.Sprintf(`, "enable_token_persistence": %v, "tokens": {"initial_management": %q, "dns": "stated"}`, keeps, rootToken))
		a := startAgent(t, t.TempDir(), files)
		a.awaitRoot()
		a.mustPut(as(rootToken, "/v1/agent/token/dns"), `{"Token": "set"}`)
		if got := a.enforcer.Config().Tokens.DNS; got != "set" {
			t.Errorf("after it was set: %q", string(got))
		}
		want := acl.Secret("again")
		if keeps {
			want = "set"
		}
		a.write("acl.json", strings.Replace(files["acl.json"], "stated", "again", 1))
		line, err := a.Reload()
		if changed, _, _ := strings.Cut(line, "\n"); err != nil || changed != "tokens of the agent" { // a warning may follow
			t.Errorf("reload: %q, %v", line, err)
		}
		if got := a.enforcer.Config().Tokens.DNS; got != want {
			t.Errorf("after a reload, persistence %v: %q", keeps, string(got))
		}
		info, err := os.Stat(filepath.Join(a.dataDir, "acl-tokens.json"))
		if (err == nil) != keeps || keeps && info.Mode().Perm() != 0o600 {
			t.Errorf("the file, persistence %v: %v, %v", keeps, info, err)
		}
	}
}

// Without ACLs nothing is authorized, and tokens are ignored.
func TestNoACLs(t *testing.T) {
	a := startAgent(t, "", nil)
	if a.enforcer != nil || a.server().leaderConfig(a.config(), nil).InitialManagement != nil || a.syncACLs() != nil {
		t.Error("something asks for permissions")
	}
	if a.status("PUT", as("unknown", "/v1/kv/a"), "1") != 200 {
		t.Error("a token is not ignored")
	}
}

func TestBootstrapInSecondaryDatacenter(t *testing.T) {
	files := aclFile(`, "default_policy": "deny"`)
	files["primary.json"] = `{"primary_datacenter": "dc9"}`
	a := startAgent(t, t.TempDir(), files)
	a.awaitLatestLevel()
	if code, text := a.call("PUT", "/v1/acl/bootstrap", ""); code != 403 || !strings.Contains(text, "acl-bootstrap-reset") {
		t.Errorf("without the file: %d %s", code, text)
	}
	if err := os.WriteFile(filepath.Join(a.dataDir, "acl-bootstrap-reset"), []byte("0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.mustPut("/v1/acl/bootstrap", "")
	if code, text := a.call("PUT", "/v1/acl/bootstrap", ""); code != 403 || !strings.Contains(text, "no longer allowed") {
		t.Errorf("twice: %d %s", code, text)
	}
	if !strings.Contains(a.log.String(), "only with acl.tokens.replication") {
		t.Errorf("no warning in the log:\n%s", a.log)
	}
}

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
		return dns.RcodeToString[r.Rcode] + " " + extended(r)
	}
	testwait.Equal(t, "without a token", "NOERROR ", answered)
	testwait.Equal(t, "the first token", "200", func() string {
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
	testwait.Equal(t, "with a token that lacks a permission", "REFUSED 18", answered)
	if got, want := brief(a.explain("name=web.service.consul&token=root")), `REFUSED (token `+aclID(2)+` lacks service:read on "web")`; got != want {
		t.Errorf("explained as %s, want %s", got, want)
	}
	for query, answer := range map[string]string{"root": "NOERROR ", "unknown": "REFUSED 18", "": "REFUSED 18"} {
		name = "with-" + query + ".query.consul"
		body := fmt.Sprintf(`{"Name": "with-%s", "Token": %q, "Service": {"Service": "web"}}`, query, query)
		if code, text := a.call("POST", "/v1/query?token=root", body); code != 200 {
			t.Fatal(query, code, text)
		}
		testwait.Equal(t, "a query with the token "+query, answer, answered)
	}
	want := map[string]string{"dns_accessor": aclID(2), "dns_lacks": "service:read on all names"}

	// A registration that came before the first token counts as refused until the agent tries it again.
	testwait.Equal(t, "the stats", fmt.Sprint(want), func() string {
		got := a.reporter.Stats()["acl"]
		delete(got, "agent_accessor")
		return fmt.Sprint(got)
	})
}
