package agent

import (
	"testing"
	"time"
)

// A query that arrives while an agent starts waits for the catalog.
func TestQuestionsWaitForTheCatalog(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	server := c.by["s1"]
	server.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1"}`, 200, "")
	for range 3 {
		c.kill(server)
		server = c.restart(server)
		if got := server.lookup("web.service.consul"); got != "192.0.2.1" {
			t.Errorf("after a restart: %q", got)
		}
	}
	// Without any catalog the agent answers SERVFAIL instead of letting the query time out.
	alone := setup{name: "c9", client: true, dataDir: t.TempDir(), join: []string{"127.0.0.1:1"}}.start(t)
	began := time.Now()
	if got := alone.lookup("web.service.consul"); got == "" || got == "192.0.2.1" {
		t.Errorf("a client that has met nobody says %q", got)
	}
	if took := time.Since(began); took > 10*loadTimeout {
		t.Errorf("that took %v", took)
	}
}
