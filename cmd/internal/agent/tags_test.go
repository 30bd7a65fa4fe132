package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/catalog"
)

// A node dies with a passing instance and returns with it broken. The node stays out of DNS until the slow first probe
// has finished.
func TestReturnWaitsForTheFirstProbe(t *testing.T) {
	t.Parallel()
	hold, arrived := make(chan struct{}), make(chan struct{}, 100)
	broken := make(chan bool, 1)
	broken <- false
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		is := <-broken
		broken <- is
		if is {
			arrived <- struct{}{}
			select {
			case <-hold:
			case <-r.Context().Done():
			}
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer target.Close()
	c := startCluster(t, 1, 0)
	victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: map[string]string{"web.json": fmt.Sprintf(`{"services": [
		{"name": "web", "address": "192.0.2.1", "check": {"http": %q, "interval": "100ms", "timeout": "60s", "status": "passing"}},
		{"name": "plain", "address": "192.0.2.2"}]}`, target.URL)}})
	server := c.by["s1"]
	server.resolves("at first", "web.service.consul", "192.0.2.1")
	server.resolves("at first", "plain.service.consul", "192.0.2.2")
	c.kill(victim)
	server.resolves("dead", "web.service.consul", "")
	<-broken
	broken <- true

	victim = c.restart(victim)
	<-arrived // the first probe is running
	health := func() string {
		if k := server.node.State.Snapshot().Check("c1", catalog.SerfHealth); k != nil {
			return k.Output
		}
		return ""
	}
	eventually(t, "health of the node", "Agent is back and has not reported its services yet", health)
	await(t, "the first sync", func() error {
		if is, _ := victim.syncState.Get(); !is {
			return fmt.Errorf("not in line")
		}
		return nil
	})
	if got := server.lookup("web.service.consul") + server.lookup("plain.service.consul"); got != "" {
		t.Errorf("before the first probe: %s", got)
	}
	close(hold)
	eventually(t, "health of the node", "Agent alive and reachable", health)
	if got := server.lookup("web.service.consul"); got != "" {
		t.Errorf("the broken instance is in answers: %s", got)
	}
	server.resolves("after the probe", "plain.service.consul", "192.0.2.2")
}
