package agent

import (
	"fmt"
	"strings"
	"testing"
)

// A client refuses what its servers would refuse, and tells only those who may read the service which one is full.
func TestFullRoomAtAClient(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		files := aclFile(denyWithRoot)
		files["limits.json"] = `{"limits": {"max_data_bytes": 1048576}}`
		server := c.start(setup{name: "s1", files: files})
		server.awaitRoot()
		server.makeTokens()

		client := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: aclFile(`, "default_policy": "deny"`)})
		client.shows(as(rootToken, "/v1/agent/self"), 200, `"c1"`)
		client.mustPut(as(rootToken, "/v1/agent/token/agent"), `{"Token": "`+agentToken+`"}`)
		client.shows(as(rootToken, "/v1/agent/self"), 200, `"room":"262144"`)

		service := func(id string) string {
			return fmt.Sprintf(`{"ID": %q, "Name": "web", "Service": "web", "Tags": [%q]}`, id, strings.Repeat("t", 70_000))
		}
		client.mustPut(as(webToken, "/v1/agent/service/register"), service("first"))

		for path, body := range map[string]string{
			"/v1/agent/service/register": service("second"),
			"/v1/agent/check/register":   `{"Name": "up", "ServiceID": "first", "TTL": "1h"}`,
			"/v1/catalog/register":       `{"Node": "c1", "SkipNodeUpdate": true, "Service": ` + service("second") + `}`,
			"/v1/txn":                    `[{"Service": {"Verb": "set", "Node": "c1", "Service": ` + service("second") + `}}]`,
		} {
			if got := client.status("PUT", as(webToken, path), body); got != 507 {
				t.Errorf("%s: status %d, want 507", path, got)
			}
		}
		client.shows(as(rootToken, "/v1/agent/service/second"), 404, "")
		client.shows(as(rootToken, "/metrics"), 200, "muster_room_fullest_ratio 0.8")
		client.shows(as(rootToken, "/v1/agent/self"), 200, `"fullest_service":"web"`)

		const operator = "0f1e2d3c-0000-4000-8000-00000000a6e7"
		server.mustPut(as(rootToken, "/v1/acl/policy"), `{"Name": "figures", "Rules": "agent_prefix \"\" { policy = \"read\" }"}`)
		server.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+operator+`", "Policies": [{"Name": "figures"}]}`)
		client.shows(as(operator, "/v1/agent/self"), 200, `"fullest":"210888","limit"`)
	})
}
