package agent

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/catalog/command"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/contrib/testkit/testwait"
)

// compactOften makes servers snapshot constantly and keep almost no log, so that a lagging follower is sent a snapshot.
// The debug log shows that.
func compactOften(cfg *config.Config) {
	cfg.RaftSnapshotThreshold, cfg.RaftSnapshotInterval, cfg.RaftTrailingLogs = 8, 20*time.Millisecond, 4
	cfg.Autopilot.ServerStabilizationTime = 50 * time.Millisecond
	cfg.LogLevel = slog.LevelDebug
}

func TestWipedServerComesBack(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: func(cfg *config.Config) {
			compactOften(cfg)
			if cfg.NodeName == "s1" || cfg.NodeName == "s3" {
				cfg.DataDir = "" // on disk, compacted entries stay until a 16 MiB segment is full
			}
		}}.startCluster(t, 3, 1)
		c.external("web", "192.0.2.1")
		c.writeKeys("k", 50)
		wiped := c.by["s2"]
		c.kill(wiped)
		back := c.wipe(wiped)
		c.awaitVoter(back)
		if log := back.log.String(); !strings.Contains(log, "nstalled remote snapshot") {
			t.Error("the wiped server was not sent a snapshot")
		}
		if back.node.ID == wiped.node.ID {
			t.Error("the node id outlived the disk")
		}
		c.awaitStable()
		// The installed snapshot keeps the cluster working when another server dies.
		for _, a := range c.servers() {
			if a != back {
				c.kill(a)
				break
			}
		}
		c.leader()
		c.requireKeys("k", 50)
		c.everywhere("with the server that was wiped", "web.service.consul", "192.0.2.1")
	})
}

// Agents refill an empty catalog.
func TestAllServersAreWiped(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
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
		c.awaitStable()
		c.everywhere("refilled", "web.service.consul", "192.0.2.1")
		c.everywhere("refilled", "db.service.consul", "192.0.2.2")
		c.everywhere("what no agent vouches for", "gone.service.consul", "")
		c.awaitEqualCatalogs()
	})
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
	inVirtualTime(t, func(t *virtualT) {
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
		resyncs := client.view().Status().Resyncs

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
		c.requireKeys("k", 10)
		for _, a := range c.running() {
			a.want("GET", "/v1/kv/later", "", 404, "")
			for _, p := range paths[:2] {
				if now := a.index(p); now < before[p] {
					t.Errorf("%s: index of %s was %d, is %d", a.name, p, before[p], now)
				}
			}
		}
		if now := client.view().Status().Resyncs; now == resyncs {
			t.Error("the client's view was not sent the restored rows")
		}
		c.writeKeys("again", 5)
		c.awaitStable()
		c.awaitEqualCatalogs()
	})
}

// A snapshot brings back a client that was pruned since. The leader removes it again without waiting for it to report.
func TestRestoreOfAPrunedClient(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		client, leader := c.by["c1"], c.leader()
		client.want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
		leader.resolves("before", "web.service.consul", "192.0.2.1")
		code, saved, err := leader.try("GET", "/v1/snapshot", "")
		if err != nil || code != http.StatusOK {
			t.Fatalf("save: %d %v", code, err)
		}
		c.kill(client)
		c.awaitDead(client.name)
		leader.want("PUT", "/v1/agent/force-leave/c1?prune", "", 200, "")
		gone := func() string { return fmt.Sprint(leader.node.State.Snapshot().Node(client.name) == nil) }
		testwait.Equal(t, "the client is gone", "true", gone)
		if code, body := leader.call("PUT", "/v1/snapshot", saved); code != http.StatusOK {
			t.Fatalf("restore: %d %s", code, body)
		}
		testwait.Equal(t, "it is gone again", "true", gone)
		leader.resolves("after", "web.service.consul", "")
	})
}

// A single server starts from an old copy of its directory while a client has a higher index. The server keeps the
// writes that it acknowledges from then on, and the client adopts the server's rows.
func TestServerFromAnOldCopyKeepsNewWrites(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		server, client := c.leader(), c.by["c1"]
		server.awaitLatestLevel()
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
		c.awaitEqualCatalogs()
		c.requireKeys("new", 20)
		if now := server.node.State.Snapshot(); now.Lineage() != lineage || now.Index >= ahead {
			t.Errorf("the server is at index %d of history %s; the client was at %d of history %s", now.Index, now.Lineage(), ahead, lineage)
		}
		client.want("GET", fmt.Sprint("/v1/catalog/service/lost?wait=10m&index=", ahead), "", http.StatusOK, "[]")
	})
}

// A server with a key that is in no raft log becomes the leader, and withdraws.
func TestLeaderWithOtherDataWithdraws(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		first := c.leader()
		first.awaitLatestLevel()
		c.external("web", "192.0.2.1")
		c.awaitEqualCatalogs()
		odd, client := c.by["s1"], c.by["c1"]
		if odd == first {
			odd = c.by["s2"]
		}
		if _, err := odd.node.State.Apply(odd.node.State.Applied(), &command.SetKey{Key: []byte("only-here"), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
		if err := first.server().replica.TransferLeadership(t.Context(), odd.node.ID); err != nil {
			t.Fatal(err)
		}
		c.await("the others know of the withdrawal", func() error {
			if _, health, err := client.try("GET", "/v1/operator/autopilot/health", ""); !strings.Contains(health, "has withdrawn") {
				return fmt.Errorf("%s, %v", health, err)
			}
			if s := client.view().Status(); !s.Connected || s.Server == odd.raftAddr().String() || len(client.node.ServerAddrs()) != 2 {
				return fmt.Errorf("the client asks %v: %+v", client.node.ServerAddrs(), s)
			}
			return nil
		})
		odd.shows("/v1/health/ready", http.StatusServiceUnavailable, "has withdrawn")
		odd.want("GET", "/v1/kv/only-here?stale&raw", "", http.StatusOK, "v")
		odd.want("GET", "/v1/kv/only-here?consistent", "", http.StatusNotFound, "")
		client.want("GET", "/v1/kv/only-here?stale", "", http.StatusNotFound, "")
		if got := odd.lookup("web.service.consul"); !strings.Contains(got, "server misbehaving") {
			t.Errorf("its DNS answers %q", got)
		}
		for _, a := range c.running() {
			if a != odd && a.config().Server && a.server().comparison.Difference() != "" {
				t.Errorf("%s: %s", a.name, a.server().comparison.Difference())
			}
		}

		c.kill(odd)
		if odd = c.restart(odd); odd.node.Withdrawal() == nil || odd.node.CanAnswerDNS() {
			t.Error("a restart ends the withdrawal")
		}
		c.kill(odd)
		if err := os.RemoveAll(filepath.Join(odd.dataDir, "raft")); err != nil {
			t.Fatal(err)
		}
		c.restart(odd).resolves("with the cluster's data", "web.service.consul", "192.0.2.1")
	})
}

// A withdrawal also survives a restart if raft found the difference, rather than the comparison of digests.
func TestWithdrawalOutlastsRestart(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 0)
		a := c.leader()
		a.server().replica.Withdraw(consensus.Diverged, fmt.Errorf("the leader's log lacks entries"))
		c.await("the withdrawal is saved", func() error {
			_, err := os.Stat(filepath.Join(a.dataDir, "raft/withdrawn"))
			return err
		})
		c.kill(a)
		if got, want := c.restart(a).server().comparison.Difference(), "this server has withdrawn: the leader's log lacks entries"; got != want {
			t.Errorf("after a restart the difference is %q, want %q", got, want)
		}
	})
}

// An operator ends the withdrawal of a single server with a restart.
func TestOperatorEndsWithdrawal(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*testAgent){
		"alert only": func(a *testAgent) { a.tweak = func(cfg *config.Config) { cfg.WithdrawIfDataDiffers = false } },
		"recovery": func(a *testAgent) {
			peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, a.node.ID, a.raftAddr())
			if err := os.WriteFile(filepath.Join(a.dataDir, "raft", "peers.json"), []byte(peers), 0o600); err != nil {
				a.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := startCluster(t, 1, 0)
				a := c.leader()
				a.want("PUT", "/v1/kv/k", "v", http.StatusOK, "true")
				if !a.server().comparison.Withdraw(fmt.Errorf("its data differs")) {
					t.Fatal("it does not withdraw by default")
				}
				c.kill(a)
				choose(a)
				a = c.restart(a)
				c.leader().want("GET", "/v1/kv/k?consistent&raw", "", http.StatusOK, "v")
				if _, err := os.Stat(filepath.Join(a.dataDir, "raft/withdrawn")); err == nil {
					t.Error("the next restart withdraws it again")
				}
				if name == "alert only" && a.server().comparison.Withdraw(fmt.Errorf("its data differs")) {
					t.Error("it withdraws again")
				}
			})
		})
	}
}
