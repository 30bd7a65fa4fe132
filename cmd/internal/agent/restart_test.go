package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/contrib/testkit/testwait"
)

func TestRestart(t *testing.T) {
	dir := t.TempDir()
	files := map[string]string{"a.json": webAndDB}
	a := startAgent(t, dir, files)
	a.resolves("before", "web.service.consul", "192.0.2.1")
	a.want("PUT", "/v1/agent/service/register", `{"Name":"kept","Address":"192.0.2.3"}`, 200, "")
	a.want("PUT", "/v1/kv/k", "v", 200, "true")
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	b := startAgent(t, dir, files)
	b.resolves("from the files", "web.service.consul", "192.0.2.1")
	b.resolves("from the data directory", "kept.service.consul", "192.0.2.3")
	b.want("GET", "/v1/kv/k?raw", "", 200, "v")
	if a.node.ID != b.node.ID {
		t.Errorf("node id was %s, is %s", a.node.ID, b.node.ID)
	}
}

// Agents restart one by one without leaving, while all others are queried continuously.
func TestRollingRestart(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 2)
		c.external("web", "192.0.2.1")
		q := newQueryLoad(t, "web.service.consul")
		q.begin(c.running()...)
		for _, name := range []string{"c1", "s1", "s2", "c2", "s3"} {
			a := c.by[name]
			q.end(a)
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			a = c.restart(a)
			a.resolves("restarted", "web.service.consul", "192.0.2.1")
			q.begin(a)
			c.awaitStable()
			q.more(c.running()...)
			a.want("PUT", "/v1/kv/"+name, "x", 200, "true")
		}
		q.requireNoFailures()
		c.awaitEqualCatalogs()
	})
}

// program is an HTTP target for checks.
type program struct {
	*httptest.Server
	failing atomic.Bool
	slow    atomic.Bool
	asked   atomic.Int64
}

// serveOn starts an HTTP server on a host.
func serveOn(t *virtualT, host string, handler http.HandlerFunc) *httptest.Server {
	server := &httptest.Server{Listener: listenOn(t, host), Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server
}

// newProgram starts a program on the host of c1.
func newProgram(t *virtualT) *program {
	p := &program{}
	p.Server = serveOn(t, "c1", func(w http.ResponseWriter, r *http.Request) {
		p.asked.Add(1)
		for p.slow.Load() && r.Context().Err() == nil {
			<-time.After(5 * time.Millisecond)
		}
		if p.failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	return p
}

// A client with all kinds of checks, each guarding a lock, is killed and restarted. The first probes are slow, so only
// the saved check state keeps the instances in DNS.
func TestRestartDropsNoHealthyInstance(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		well, sick := newProgram(t), newProgram(t)
		sick.failing.Store(true)
		c := setup{tweak: slowDetection}.startCluster(t, 1, 0)
		server := c.by["s1"]
		victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: map[string]string{"services.json": fmt.Sprintf(`{"services": [
		{"name": "configured", "address": "192.0.2.1", "check": {"id": "configured", "http": %q, "interval": "10s", "timeout": "60s"}},
		{"name": "ttl", "address": "192.0.2.2", "check": {"id": "ttl", "ttl": "60s"}}]}`, well.URL)}})
		register := func(name, check string) {
			victim.want("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Address": "192.0.2.3", "Check": {"CheckID": %q, %s}}`, name, name, check), 200, "")
		}
		target, interval := strings.TrimPrefix(well.URL, "http://"), `, "Interval": "10s", "Timeout": "60s"`
		register("http", fmt.Sprintf(`"HTTP": %q`, well.URL)+interval)
		register("hold", fmt.Sprintf(`"TCP": %q, "Hold": true`, target)+interval)
		register("heartbeat", `"TTL": "60s"`)
		register("alias", `"AliasService": "http"`)
		register("sick", fmt.Sprintf(`"HTTP": %q, "Interval": "100ms"`, sick.URL))
		for _, id := range []string{"ttl", "heartbeat"} {
			victim.want("PUT", "/v1/agent/check/pass/"+id+"?note=fine", "", 200, "")
		}
		addresses := map[string]string{
			"configured": "192.0.2.1", "ttl": "192.0.2.2", "http": "192.0.2.3", "hold": "192.0.2.3", "heartbeat": "192.0.2.3", "alias": "192.0.2.3",
		}
		testwait.NoError(t, "the check of the node, which each session needs", func() error {
			if _, checks := server.call("GET", "/v1/health/node/c1", ""); !strings.Contains(checks, "serfHealth") {
				return fmt.Errorf("c1 has only %s", checks)
			}
			return nil
		})
		locks, loads := map[string]string{}, []*queryLoad{}
		for name, address := range addresses {
			c.everywhere("at first", name+".service.consul", address)
			status, session := victim.call("PUT", "/v1/session/create", fmt.Sprintf(`{"Checks": [%q]}`, name))
			if status != http.StatusOK {
				t.Fatalf("a session on the check %s gets %d: %s", name, status, session)
			}
			locks[name] = strings.Split(session, `"`)[3]
			victim.want("PUT", "/v1/kv/lock/"+name+"?acquire="+locks[name], "", 200, "true")
			loads = append(loads, newQueryLoad(t, name+".service.consul"))
		}
		ask := func(a *testAgent) {
			for _, q := range loads {
				q.begin(a)
			}
		}

		ask(server)
		well.slow.Store(true)
		asked := well.asked.Load()
		c.kill(victim)
		victim = c.restart(victim)
		ask(victim)
		testwait.NoError(t, "first sync and first probes", func() error {
			if is, _ := victim.syncState.Get(); !is || well.asked.Load() < asked+2 {
				return fmt.Errorf("in line: %v, probes: %d", is, well.asked.Load()-asked)
			}
			return nil
		})
		for deadline := time.Now().Add(300 * time.Millisecond); time.Now().Before(deadline); <-time.After(5 * time.Millisecond) {
			for _, a := range c.running() {
				if got := a.lookup("sick.service.consul"); got != "" {
					t.Fatalf("%s answers with an instance that fails: %s", a.name, got)
				}
			}
		}
		well.slow.Store(false)
		for _, q := range loads {
			q.requireNoFailures()
		}
		for name, session := range locks {
			if _, entry := server.call("GET", "/v1/kv/lock/"+name, ""); !strings.Contains(entry, session) {
				t.Errorf("the lock of %s was lost: %s", name, entry)
			}
		}
		if k := server.node.State.Snapshot().Check("c1", "heartbeat"); k.Status != catalog.Passing || k.Output != "fine" {
			t.Errorf("a heartbeat was lost: %+v", k)
		}
	})
}

// A program that dies while the agent is down is detected by the first probe.
func TestProgramThatDiedWithTheAgentIsFound(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		l := listenOn(t, "c1")
		c := setup{tweak: slowDetection}.startCluster(t, 1, 0)
		victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir()})
		victim.want("PUT", "/v1/agent/service/register", fmt.Sprintf(
			`{"Name": "web", "Address": "192.0.2.1", "Check": {"TCP": %q, "Interval": "1h"}}`, l.Addr()), 200, "")
		c.everywhere("at first", "web.service.consul", "192.0.2.1")
		c.kill(victim)
		l.Close()
		c.restart(victim)
		c.everywhere("after the first probe", "web.service.consul", "")
	})
}

// A client restarts without a journal, as after an upgrade from a release that kept none.
func TestUpgradeWithoutJournal(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: slowDetection}.startCluster(t, 1, 0)
		victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir()})
		victim.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1", "Check": {"CheckID": "web", "TTL": "60s"}}`, 200, "")
		victim.want("PUT", "/v1/agent/check/pass/web", "", 200, "")
		c.everywhere("at first", "web.service.consul", "192.0.2.1")

		// The agent takes the statuses from the catalog only if that shows its node as alive.
		testwait.Until(t, "the leader has marked the node", func() bool {
			return victim.node.State.Snapshot().Check("c1", catalog.SerfHealth) != nil
		})

		q := newQueryLoad(t, "web.service.consul")
		q.begin(c.by["s1"])
		c.kill(victim)
		journals, err := filepath.Glob(filepath.Join(victim.dataDir, "local", "journal-*"))
		if err != nil || len(journals) != 1 {
			t.Fatalf("journals are %v, %v", journals, err)
		}
		if err := os.Remove(journals[0]); err != nil {
			t.Fatal(err)
		}
		victim = c.restart(victim)
		q.begin(victim)
		testwait.NoError(t, "the first sync", func() error {
			if is, _ := victim.syncState.Get(); !is {
				return fmt.Errorf("not in line")
			}
			return nil
		})
		q.more(c.running()...)
		q.requireNoFailures()
	})
}

// A node dies with a passing instance and returns with it broken. The node stays out of DNS until the slow first probe
// has finished.
func TestReturnWaitsForTheFirstProbe(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		hold, arrived := make(chan struct{}), make(chan struct{}, 100)
		broken := make(chan bool, 1)
		broken <- false
		target := serveOn(t, "c1", func(w http.ResponseWriter, r *http.Request) {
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
		})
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
		testwait.Equal(t, "health of the node", "Agent is back and has not reported its services yet", health)
		testwait.NoError(t, "the first sync", func() error {
			if is, _ := victim.syncState.Get(); !is {
				return fmt.Errorf("not in line")
			}
			return nil
		})
		if got := server.lookup("web.service.consul") + server.lookup("plain.service.consul"); got != "" {
			t.Errorf("before the first probe: %s", got)
		}
		close(hold)
		testwait.Equal(t, "health of the node", "Agent alive and reachable", health)
		if got := server.lookup("web.service.consul"); got != "" {
			t.Errorf("the broken instance is in answers: %s", got)
		}
		server.resolves("after the probe", "plain.service.consul", "192.0.2.2")
	})
}
