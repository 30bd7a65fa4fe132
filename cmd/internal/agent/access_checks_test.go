package agent

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// startWithRules starts a server with default deny. Its agent token has the policy "agents" with the given rules.
func startWithRules(t *testing.T, rules, config string) *testAgent {
	files := aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "` + rootToken + `", "agent": "` + agentToken + `"}`)
	files["more.json"] = config
	a := startAgent(t, t.TempDir(), files)
	a.hasRoot()
	a.makes(as(rootToken, "/v1/acl/policy"), fmt.Sprintf(`{"ID": %q, "Name": "agents", "Rules": %q}`, agentsPolicy, rules))
	a.makes(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+agentToken+`", "Policies": [{"Name": "agents"}]}`)
	return a
}

const (
	agentsPolicy = "20000000-0000-4000-8000-000000000001"
	ownNode      = `node "n1" { policy = "write" } `
)

func (a *testAgent) setRules(rules string) {
	a.t.Helper()
	a.makes(as(rootToken, "/v1/acl/policy/"+agentsPolicy), fmt.Sprintf(`{"Name": "agents", "Rules": %q}`, rules))
}

// showsRoot polls a path with the root token until the response contains want, and returns the response.
func (a *testAgent) showsRoot(path, want string) (text string) {
	a.t.Helper()
	await(a.t, path, func() error {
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
	a.makes(as(rootToken, "/v1/catalog/register"), `{"Node": "n1", "SkipNodeUpdate": true, "Address": "127.0.0.1"}`)
	a.makes(as(rootToken, "/v1/agent/service/register"), `{"Name": "db", "Check": {"CheckID": "up", "TTL": "1h"}}`)
	a.makes(as(rootToken, "/v1/agent/check/warn/up?note=s3cret"), "")
	a.makes(as(agentToken, "/v1/agent/service/register"), `{"Name": "web", "Check": {"AliasService": "db"}}`)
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
		a.makes(as(rootToken, "/v1/catalog/register"), fmt.Sprintf(`{"Node": "ext", "Address": "127.0.0.1", "Service": {"Service": %[1]q},
			"Check": {"Name": %[1]q, "ServiceID": %[1]q, "Status": "warning", "Definition": {"TCP": %[2]q, "Interval": "1s"}}}`, name, target.Addr()))
	}
	a.showsRoot("/v1/health/checks/web", `"Status":"passing"`)
	a.showsRoot("/v1/catalog/observers/ext", `lacks permission 'service:read' on \"db\"`)
	a.showsRoot("/v1/health/checks/db", `"Status":"warning"`)
	verdict := &command.Observe{Node: "ext", CheckID: "db", Observer: "n1", Status: catalog.Critical}
	if _, err := (agentApplier{a.node, a.enforcer}).Apply(t.Context(), verdict); catalog.CodeOf(err) != catalog.Denied {
		t.Errorf("a verdict on db: %v", err)
	}
	if !strings.Contains(a.log.String(), "lacks a permission for external probes") {
		t.Error("the log has no warning")
	}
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
