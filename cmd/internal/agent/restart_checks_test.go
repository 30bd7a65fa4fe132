package agent

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// program is an HTTP target for checks.
type program struct {
	*httptest.Server
	ill   atomic.Bool
	slow  atomic.Bool
	asked atomic.Int64
}

func newProgram(t *testing.T) *program {
	p := &program{}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.asked.Add(1)
		for p.slow.Load() && r.Context().Err() == nil {
			<-time.After(5 * time.Millisecond)
		}
		if p.ill.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(p.Close)
	return p
}

// slowDetection gives a restarting agent several seconds before it is considered failed.
func patient(cfg *config.Config) { cfg.Gossip.LAN.Timing = gossip.WANTiming() }

// A client with all kinds of checks, each guarding a lock, is killed and restarted. The first probes are slow, so only
// the saved check state keeps the instances in DNS.
func TestRestartDropsNoHealthyInstance(t *testing.T) {
	t.Parallel()
	well, sick := newProgram(t), newProgram(t)
	sick.ill.Store(true)
	c := setup{tweak: patient}.startCluster(t, nil, 1, 0)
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
	locks, askers := map[string]string{}, []*asker{}
	for name, address := range addresses {
		c.everywhere("at first", name+".service.consul", address)
		_, session := victim.call("PUT", "/v1/session/create", fmt.Sprintf(`{"Checks": [%q]}`, name))
		locks[name] = strings.Split(session, `"`)[3]
		victim.want("PUT", "/v1/kv/lock/"+name+"?acquire="+locks[name], "", 200, "true")
		askers = append(askers, newAsker(t, name+".service.consul"))
	}
	ask := func(a *testAgent) {
		for _, q := range askers {
			q.begin(a)
		}
	}

	ask(server)
	well.slow.Store(true)
	asked := well.asked.Load()
	c.kill(victim)
	victim = c.restart(victim)
	ask(victim)
	await(t, "first sync and first probes", func() error {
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
	for _, q := range askers {
		q.verdict()
	}
	for name, session := range locks {
		if _, entry := server.call("GET", "/v1/kv/lock/"+name, ""); !strings.Contains(entry, session) {
			t.Errorf("the lock of %s was lost: %s", name, entry)
		}
	}
	if k := server.node.State.Snapshot().Check("c1", "heartbeat"); k.Status != catalog.Passing || k.Output != "fine" {
		t.Errorf("a heartbeat was lost: %+v", k)
	}
}

// A program that dies while the agent is down is detected by the first probe.
func TestProgramThatDiedWithTheAgentIsFound(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := setup{tweak: patient}.startCluster(t, nil, 1, 0)
	victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir()})
	victim.want("PUT", "/v1/agent/service/register", fmt.Sprintf(
		`{"Name": "web", "Address": "192.0.2.1", "Check": {"TCP": %q, "Interval": "60s"}}`, l.Addr()), 200, "")
	c.everywhere("at first", "web.service.consul", "192.0.2.1")
	c.kill(victim)
	l.Close()
	c.restart(victim)
	c.everywhere("after the first probe", "web.service.consul", "")
}

// A client restarts without a journal, as after an upgrade from a release that kept none.
func TestUpgradeFromAReleaseThatKeptNothing(t *testing.T) {
	t.Parallel()
	c := setup{tweak: patient}.startCluster(t, nil, 1, 0)
	victim := c.start(setup{name: "c1", client: true, dataDir: t.TempDir()})
	victim.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1", "Check": {"CheckID": "web", "TTL": "60s"}}`, 200, "")
	victim.want("PUT", "/v1/agent/check/pass/web", "", 200, "")
	c.everywhere("at first", "web.service.consul", "192.0.2.1")
	q := newAsker(t, "web.service.consul")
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
	await(t, "the first sync", func() error {
		if is, _ := victim.syncState.Get(); !is {
			return fmt.Errorf("not in line")
		}
		return nil
	})
	q.more(c.running()...)
	q.verdict()
}
