package agent

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/consensus/certs"
	"muster/consensus/leader"
)

// A client is left out of the switch to TLS. It is alive in gossip, but the health of its services is unknown.
func TestClientThatReachesNoServer(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	ca.issue("s1", certs.RoleServer)
	ca.issue("c", certs.RoleClient)
	server := c.start(setup{name: "s1", dataDir: t.TempDir(), files: ca.files("s1")})
	var clients [2]*testAgent
	for i := range clients {
		clients[i] = c.start(setup{name: fmt.Sprint("c", i+1), client: true, dataDir: t.TempDir(), files: ca.files("c")})
		clients[i].want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "Address": "192.0.2.%d", "Check": {"CheckID": "web", "TTL": "1h", "Status": "passing"}}`, i+1), 200, "")
	}
	forgotten, other := clients[0], clients[1]
	server.resolves("at first", "web.service.consul", "192.0.2.1 192.0.2.2")

	c.kill(forgotten)
	withTLS := forgotten.setup.files
	forgotten.setup.files = nil
	forgotten = c.restartInPlace(forgotten)
	await(t, "the leader knows", func() error {
		if h := server.node.State.Snapshot().Check("c1", catalog.SerfHealth); h.Output != catalog.NoServerOutput {
			return fmt.Errorf("%s: %s", h.Status, h.Output)
		}
		return nil
	})
	server.resolves("one of them may have died", "web.service.consul", "192.0.2.2")
	members, err := (&apibackend.Agent{Node: server.node}).Members(false)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members {
		if lost, tls := m.Tags[leader.TagNoServer] == "1", m.Tags[cluster.TagTLS] == "1"; lost != (m.Name == "c1") || lost == tls || m.Status != api.MemberAlive {
			t.Errorf("%s is shown as %v with %v", m.Name, m.Status, m.Tags)
		}
	}
	other.want("PUT", "/v1/agent/check/fail/web", "", 200, "")
	server.resolves("but it is better than none", "web.service.consul", "192.0.2.1")

	c.kill(forgotten)
	forgotten.setup.files = withTLS
	c.restartInPlace(forgotten)
	other.want("PUT", "/v1/agent/check/pass/web", "", 200, "")
	server.resolves("it reports again", "web.service.consul", "192.0.2.1 192.0.2.2")
}
