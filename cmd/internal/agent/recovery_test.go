package agent

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/config"
	"muster/consensus"
)

// compactOften makes servers snapshot constantly and keep almost no log, so that a lagging follower is sent a snapshot.
// The debug log shows that.
func forgetful(cfg *config.Config) {
	cfg.RaftSnapshotThreshold, cfg.RaftSnapshotInterval, cfg.RaftTrailingLogs = 8, 20*time.Millisecond, 4
	cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond
	cfg.LogLevel = slog.LevelDebug
}

// awaitVoter waits until the leader lists the server as a voter.
func (c *testCluster) votes(a *testAgent) {
	c.t.Helper()
	c.await(a.name+" votes", func() error {
		servers := c.leader().node.Replica.Servers()
		for _, r := range servers {
			if r.ID == a.node.ID && r.Voter {
				return nil
			}
		}
		return fmt.Errorf("%+v", servers)
	})
}

func TestWipedServerComesBack(t *testing.T) {
	t.Parallel()
	c := setup{tweak: func(cfg *config.Config) {
		forgetful(cfg)
		if cfg.NodeName == "s1" || cfg.NodeName == "s3" {
			cfg.DataDir = "" // on disk, compacted entries stay until a 16 MiB segment is full
		}
	}}.startCluster(t, nil, 3, 1)
	c.external("web", "192.0.2.1")
	c.writeKeys("k", 50)
	wiped := c.by["s2"]
	c.kill(wiped)
	back := c.wipe(wiped)
	c.votes(back)
	if log := back.log.String(); !strings.Contains(log, "nstalled remote snapshot") {
		t.Error("the wiped server was not sent a snapshot")
	}
	if back.node.ID == wiped.node.ID {
		t.Error("the node id outlived the disk")
	}
	c.settled()
	// The installed snapshot keeps the cluster working when another server dies.
	for _, a := range c.servers() {
		if a != back {
			c.kill(a)
			break
		}
	}
	c.leader()
	c.keysAre("k", 50)
	c.everywhere("with the server that was wiped", "web.service.consul", "192.0.2.1")
}

// Agents refill an empty catalog.
func TestAllServersAreWiped(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 2)
	c.by["c1"].want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
	c.by["c2"].want("PUT", "/v1/agent/service/register", `{"Name":"db","Address":"192.0.2.2","Check":{"TTL":"1h","Status":"passing"}}`, 200, "")
	c.external("gone", "192.0.2.3")
	dead := c.servers()
	for _, a := range dead {
		c.kill(a)
	}
	for _, a := range dead {
		c.wipe(a)
	}
	c.settled()
	c.everywhere("refilled", "web.service.consul", "192.0.2.1")
	c.everywhere("refilled", "db.service.consul", "192.0.2.2")
	c.everywhere("what no agent vouches for", "gone.service.consul", "")
	c.equal()
}

// index returns the X-Consul-Index of a read.
func (a *testAgent) index(path string) uint64 {
	a.t.Helper()
	resp, err := a.http.Get("http://" + a.HTTPAddrs()[0].String() + path)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	n, err := strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
	if err != nil || resp.StatusCode != http.StatusOK {
		a.t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
	return n
}

func TestRestoreThroughFollower(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 2)
	c.external("web", "192.0.2.1")
	c.writeKeys("k", 10)
	client := c.by["c1"]
	code, saved, err := client.try("GET", "/v1/snapshot", "")
	if err != nil || code != http.StatusOK {
		t.Fatalf("save: %d %v", code, err)
	}
	client.want("DELETE", "/v1/kv/k?recurse", "", 200, "true")
	client.want("PUT", "/v1/kv/later", "x", 200, "true")
	client.want("PUT", "/v1/catalog/deregister", `{"Node":"ext-web"}`, 200, "true")
	c.external("later", "192.0.2.9")
	c.everywhere("changed", "web.service.consul", "")
	paths := []string{"/v1/catalog/nodes", "/v1/catalog/services", "/v1/kv/later"}
	before := map[string]uint64{}
	for _, p := range paths {
		before[p] = client.index(p)
	}
	resyncs := client.node.View.Status().Resyncs

	leader := c.leader()
	follower := c.servers()[0]
	if follower == leader {
		follower = c.servers()[1]
	}
	for _, damaged := range []string{saved[:len(saved)/2], "no snapshot", ""} {
		if code, body := follower.call("PUT", "/v1/snapshot", damaged); code < 400 {
			t.Errorf("a damaged snapshot: %d %s", code, body)
		}
	}
	client.want("GET", "/v1/kv/later?raw", "", 200, "x")
	if code, body := follower.call("PUT", "/v1/snapshot", saved); code != http.StatusOK {
		t.Fatalf("restore: %d %s", code, body)
	}
	c.everywhere("restored", "web.service.consul", "192.0.2.1")
	c.everywhere("restored", "later.service.consul", "")
	c.keysAre("k", 10)
	for _, a := range c.running() {
		a.want("GET", "/v1/kv/later", "", 404, "")
		for _, p := range paths[:2] {
			if now := a.index(p); now < before[p] {
				t.Errorf("%s: index of %s was %d, is %d", a.name, p, before[p], now)
			}
		}
	}
	if now := client.node.View.Status().Resyncs; now == resyncs {
		t.Error("the client's view was not sent the restored rows")
	}
	c.writeKeys("again", 5)
	c.settled()
	c.equal()
}

// Autopilot removes a dead server once another one has replaced it.
func TestDeadServerIsReplaced(t *testing.T) {
	t.Parallel()
	c := setup{tweak: func(cfg *config.Config) { cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond }}.startCluster(t, nil, 3, 1)
	c.writeKeys("k", 5)
	dead := c.leader()
	c.kill(dead)
	c.noticed(dead.name)
	fourth := dead.setup
	fourth.name, fourth.dataDir = "s4", t.TempDir()
	next := c.start(fourth)
	c.await("the dead one is removed", func() error {
		in := map[string]consensus.Server{}
		for _, s := range c.leader().node.Replica.Servers() {
			in[s.ID] = s
		}
		_, there := in[dead.node.ID]
		switch {
		case !there && !in[next.node.ID].Voter:
			t.Fatal("removed before another had its vote")
		case there:
			return fmt.Errorf("%+v", in)
		}
		return nil
	})
	c.await("its rows are gone everywhere", func() error {
		for _, a := range c.running() {
			if n := a.node.State.Snapshot().Node(dead.name); n != nil {
				return fmt.Errorf("%s has %+v", a.name, n)
			}
		}
		return nil
	})
	c.settled()
	c.keysAre("k", 5)
	// A quorum is two of three again.
	c.kill(c.leader())
	c.writeKeys("again", 3)
}

// A snapshot brings back a client that was pruned since. The leader removes it again without waiting for it to report.
func TestRestoreOfAPrunedClient(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1)
	client, leader := c.by["c1"], c.leader()
	client.want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
	leader.resolves("before", "web.service.consul", "192.0.2.1")
	code, saved, err := leader.try("GET", "/v1/snapshot", "")
	if err != nil || code != http.StatusOK {
		t.Fatalf("save: %d %v", code, err)
	}
	c.kill(client)
	c.noticed(client.name)
	leader.want("PUT", "/v1/agent/force-leave/c1?prune", "", 200, "")
	gone := func() string { return fmt.Sprint(leader.node.State.Snapshot().Node(client.name) == nil) }
	eventually(t, "the client is gone", "true", gone)
	if code, body := leader.call("PUT", "/v1/snapshot", saved); code != http.StatusOK {
		t.Fatalf("restore: %d %s", code, body)
	}
	began := time.Now()
	eventually(t, "it is gone again", "true", gone)
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("that took %v", took)
	}
	leader.resolves("after", "web.service.consul", "")
}

// A single server starts from an old copy of its directory while a client has a higher index. The server keeps the
// writes that it acknowledges from then on, and the client adopts the server's rows.
func TestServerFromAnOldCopyKeepsNewWrites(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	server, client := c.leader(), c.by["c1"]
	server.followsAllRules()
	lineage, old := server.node.State.Snapshot().Lineage(), t.TempDir()
	c.kill(server)
	if err := os.CopyFS(old, os.DirFS(server.dataDir)); err != nil {
		t.Fatal(err)
	}
	server = c.restartInPlace(server)
	for i := range 200 {
		server.put(fmt.Sprint("/v1/kv/lost", i), "v")
	}
	c.external("lost", "192.0.2.1")
	ahead := client.node.State.Applied()
	c.kill(server)
	server.setup.dataDir = old
	server = c.restartInPlace(server)

	for i := range 20 {
		server.put(fmt.Sprint("/v1/kv/new", i), fmt.Sprint("of ", i))
	}
	c.equal()
	c.keysAre("new", 20)
	if now := server.node.State.Snapshot(); now.Lineage() != lineage || now.Index >= ahead {
		t.Errorf("the server is at index %d of history %s; the client was at %d of history %s", now.Index, now.Lineage(), ahead, lineage)
	}
	client.want("GET", fmt.Sprint("/v1/catalog/service/lost?wait=10m&index=", ahead), "", http.StatusOK, "[]")
}
