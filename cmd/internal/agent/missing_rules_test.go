package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/watch"
	"muster/contrib/testkit/testwait"
)

const (
	readNodes = `node_prefix "" { policy = "read" }`
	readWeb   = `service "web" { policy = "read" }`
)

// hostTokenFiles gives an agent the token agentToken as `muster enroll` would, and further entries of acl.tokens.
func hostTokenFiles(more string) map[string]string {
	return aclFile(fmt.Sprintf(`, "default_policy": "deny", "tokens": {"initial_management": %q, "agent": %[2]q, `+
		`"config_file_service_registration": %[2]q%s}`, rootToken, agentToken, more))
}

// makeHostTokens creates agentToken with a host's rules, and webToken without any.
func (a *testAgent) makeHostTokens() {
	a.t.Helper()
	a.awaitRoot()

	const rules = `node_prefix "" { policy = "write" } service_prefix "" { policy = "write" }`
	a.mustPut(as(rootToken, "/v1/acl/policy"), fmt.Sprintf(`{"ID": %q, "Name": "agents", "Rules": %q}`, agentsPolicy, rules))
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+agentToken+`", "Policies": [{"Name": "agents"}]}`)
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+webToken+`"}`)
}

// watchFile returns a configuration with one watch, whose handler is at a URL.
func watchFile(keys, url string) string {
	return fmt.Sprintf(`{"watches": [{%s, "handler_type": "http", "http_handler_config": {"path": %q}}]}`, keys, url)
}

func TestReloadNamesMissingRules(t *testing.T) {
	blind := func(keys string) string {
		return watchFile(keys+`, "token": "`+webToken+`"`, "http://handler.invalid/")
	}
	inVirtualTime(t, func(t *virtualT) {
		a := setup{name: "s1", files: hostTokenFiles("")}.start(t)
		a.makeHostTokens()

		for _, tt := range []struct{ name, file, want string }{
			{"a watch of a service", blind(`"type": "service", "service": "web"`),
				`the handler of the watch of service "web" does not run: it can read nothing, because its token lacks these rules: ` + readWeb + " " + readNodes},
			{"a watch of a key", blind(`"type": "key", "key": "a"`), `key "a" { policy = "read" }`},
			{"a watch with an unknown token", watchFile(`"type": "nodes", "token": "typo"`, "http://handler.invalid/"), "its token is not valid: ACL not found"},
			{"exec", `{"disable_remote_exec": false}`, `key_prefix "_rexec/" { policy = "write" }`},
			{"a lock", `{"service": {"name": "db", "tag_rules": [{"tag": "primary", "lock": "db/.lock"}]}}`,
				`DNS leaves out service "db", because ACLs refuse its registration. To follow a lock, it needs a token that also has these rules: ` +
					`key "db/.lock" { policy = "read" } session "s1" { policy = "read" }`},
			{"a default token that stops DNS", `{"acl": {"tokens": {"default": "` + webToken + `"}}}`, "DNS refuses names"},
			{"a default token that may look up services", `{"acl": {"tokens": {"default": "` + agentToken + `"}}}`, ""},
			{"nothing special", `{}`, ""},
		} {
			a.write("case.json", tt.file)
			reply, err := a.Reload()
			if err != nil {
				t.Fatal(err)
			}

			_, warnings, _ := strings.Cut(reply, "Warning: ")
			if !strings.Contains(warnings, tt.want) || (tt.want == "" && warnings != "") {
				t.Errorf("%s: the warnings are %q, want %q", tt.name, warnings, tt.want)
			}
		}

		a.write("case.json", `{"disable_remote_exec": false}`)
		if _, err := a.Reload(); err != nil {
			t.Fatal(err)
		}
		a.shows(as(rootToken, "/v1/agent/self"), 200, "muster exec skips this host") // where doctor finds it
	})
}

// An agent that has never reached a server knows no token, which does not mean that its tokens lack anything.
func TestNoMissingRulesWithoutServers(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		files := hostTokenFiles(`, "dns": "` + webToken + `"`)
		files["exec.json"] = `{"disable_remote_exec": false}`
		files["watch.json"] = watchFile(`"type": "event"`, "http://handler.invalid/")
		a := setup{name: "c1", client: true, dataDir: t.TempDir(), files: files}.start(t)

		if got := append(a.idleSettings(), a.refusedDNS()); strings.Join(got, "") != "" {
			t.Errorf("the agent warns: %q", got)
		}
	})
}

// Each list that can be watched names the rules that its token lacks, also if a client forwards the read.
func TestListsNameMissingRules(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{files: aclFile(denyWithRoot)}.startCluster(t, 1, 1)
		a := c.by["c1"]
		a.awaitRoot()

		for _, tt := range []struct {
			plan watch.Plan
			want string
		}{
			{watch.Plan{Type: "nodes"}, readNodes},
			{watch.Plan{Type: "checks"}, readNodes},
			{watch.Plan{Type: "checks", Service: "web"}, readWeb + " " + readNodes},
			{watch.Plan{Type: "service", Service: "web"}, readWeb + " " + readNodes},
			{watch.Plan{Type: "services"}, `service_prefix "" { policy = "read" } ` + readNodes},
			{watch.Plan{Type: "keyprefix", Prefix: "app/"}, `key_prefix "app/" { policy = "read" }`},
			{watch.Plan{Type: "event", Name: "deploy"}, `event "deploy" { policy = "read" }`},
		} {
			for secret, want := range map[string]string{"": tt.want, rootToken: ""} {
				self, err := a.selfClient(secret)
				if err != nil {
					t.Fatal(err)
				}

				got, r := "", tt.plan.Request()
				read := client.Read{Path: r.Path, Name: r.Name, Key: r.Key, Query: r.Query, MissingRules: func(rules string) { got = rules }}
				if _, _, err := self.Blocking(t.Context(), read, 0); err != nil || got != want {
					t.Errorf("%+v with the token %q: got %q and %v, want %q", tt.plan, secret, got, err, want)
				}
			}
		}
	})
}

func TestAgentSaysWhenItsDefaultTokenStandsIn(t *testing.T) {
	a := startAgent(t, t.TempDir(), hostTokenFiles(`, "default": "`+rootToken+`"`))
	a.awaitRoot()

	for path, want := range map[string]string{"/v1/kv/?recurse": "true", as(rootToken, "/v1/kv/?recurse"): ""} {
		resp, err := a.http.Get("http://" + a.HTTPAddrs()[0].String() + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()

		if got := resp.Header.Get(api.DefaultTokenHeader); got != want {
			t.Errorf("%s: the header is %q, want %q", path, got, want)
		}
	}
}

// A watch without a token uses the host's. Its handler gets a list that is really empty, but none that ACLs have emptied.
func TestWatchLosesItsRules(t *testing.T) {
	handled := make(chan string, 10)
	handler := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		handled <- strings.TrimSpace(string(body))
	}))
	defer handler.Close()

	expect := func(what, want string) string {
		t.Helper()
		got := testwait.Receive(t, what, handled)
		if !strings.Contains(got, want) || (want == "[]" && got != want) {
			t.Fatalf("%s: the handler got %s, want %s", what, got, want)
		}
		return got
	}

	a := startAgent(t, t.TempDir(), hostTokenFiles(""))
	a.makeHostTokens()
	register := func(port int) {
		a.mustPut(as(rootToken, "/v1/catalog/register"),
			fmt.Sprintf(`{"Node": "far", "Address": "192.0.2.1", "Service": {"Service": "web", "Port": %d}}`, port))
	}

	register(81)
	a.write("watch.json", watchFile(`"type": "service", "service": "web"`, handler.URL))
	if reply, err := a.Reload(); err != nil || reply != "watches" {
		t.Fatal(reply, err)
	}
	expect("with the host's token", `"Port":81`)

	a.setRules(ownNode)
	register(82)
	a.logged("watch can see nothing", "lacks=")
	a.setRules(ownNode + readWeb + readNodes)

	// A change of the node wakes the watch, even if it has begun to wait only after the change of the rules.
	a.mustPut(as(rootToken, "/v1/catalog/register"), `{"Node": "far", "Address": "192.0.2.2"}`)
	for got := ""; !strings.Contains(got, "192.0.2.2"); {
		got = expect("after the rules are back", `"Port":82`)
	}

	a.mustPut(as(rootToken, "/v1/catalog/deregister"), `{"Node": "far"}`)
	expect("after the last instance has gone", "[]")
}

func TestReloadNamesTheCommandThatAllowsAService(t *testing.T) {
	const (
		command = "run `muster host allow s1 -service db` with the management token"
		other   = "Give it a token that may write it"
	)

	inVirtualTime(t, func(t *virtualT) {
		a := setup{name: "s1", files: hostTokenFiles("")}.start(t)
		a.makeHostTokens()

		for _, tt := range []struct{ name, policy, service, want string }{
			{"the host's own token", "enrolled host s1", `"name": "db"`, command},
			{"a token of the service", "enrolled host s1", `"name": "db", "token": "` + webToken + `"`, other},
			{"an agent token that an operator has made", "all agents", `"name": "db"`, other},
		} {
			a.mustPut(as(rootToken, "/v1/acl/policy/"+agentsPolicy),
				fmt.Sprintf(`{"Name": "agents", "Description": %q, "Rules": %q}`, tt.policy, `node "s1" { policy = "write" }`))
			a.write("case.json", `{"service": {`+tt.service+`}}`)

			if reply, err := a.Reload(); err != nil || !strings.Contains(reply, tt.want) {
				t.Errorf("%s: the reload says %q, %v; want %q", tt.name, reply, err, tt.want)
			}
		}
	})
}
