package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog/command"
	"muster/cmd/internal/config"
)

// A server with a key that is in no raft log becomes the leader, and withdraws.
func TestLeaderWithOtherDataWithdraws(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1)
	first := c.leader()
	first.followsAllRules()
	c.external("web", "192.0.2.1")
	c.equal()
	odd, client := c.by["s1"], c.by["c1"]
	if odd == first {
		odd = c.by["s2"]
	}
	if _, err := odd.node.State.Apply(odd.node.State.Applied(), &command.SetKey{Key: []byte("only-here"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	if err := first.node.Replica.TransferLeadership(t.Context(), odd.node.ID); err != nil {
		t.Fatal(err)
	}
	c.await("the others know of the withdrawal", func() error {
		if _, health, err := client.try("GET", "/v1/operator/autopilot/health", ""); !strings.Contains(health, "has withdrawn") {
			return fmt.Errorf("%s, %v", health, err)
		}
		if s := client.node.View.Status(); !s.Connected || s.Server == odd.node.RaftAddr.String() || len(client.node.ServerAddrs()) != 2 {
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
		if a != odd && a.integrity.Difference() != "" {
			t.Errorf("%s: %s", a.name, a.integrity.Difference())
		}
	}

	c.kill(odd)
	if odd = c.restart(odd); !odd.integrity.Withdrawn() || odd.integrity.CanAnswerDNS() {
		t.Error("a restart ends the withdrawal")
	}
	c.kill(odd)
	if err := os.RemoveAll(filepath.Join(odd.dataDir, "raft")); err != nil {
		t.Fatal(err)
	}
	c.restart(odd).resolves("with the cluster's data", "web.service.consul", "192.0.2.1")
}

// A withdrawal also survives a restart if raft found the difference, rather than the comparison of digests.
func TestQuarantineOutlastsRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	a := c.leader()
	a.node.Replica.Quarantine(fmt.Errorf("the leader's log lacks entries"))
	c.await("the withdrawal is saved", func() error {
		_, err := os.Stat(filepath.Join(a.dataDir, "raft/withdrawn"))
		return err
	})
	c.kill(a)
	if got, want := c.restart(a).integrity.Difference(), "this server has withdrawn: the leader's log lacks entries"; got != want {
		t.Errorf("after a restart the difference is %q, want %q", got, want)
	}
}

// An operator ends the withdrawal of a single server with a restart.
func TestOperatorEndsWithdrawal(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*testAgent){
		"alert only": func(a *testAgent) { a.tweak = func(cfg *config.Config) { cfg.WithdrawIfDataDiffers = false } },
		"recovery": func(a *testAgent) {
			peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, a.node.ID, a.node.RaftAddr)
			if err := os.WriteFile(filepath.Join(a.dataDir, "raft", "peers.json"), []byte(peers), 0o600); err != nil {
				a.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 1, 0)
			a := c.leader()
			a.want("PUT", "/v1/kv/k", "v", http.StatusOK, "true")
			if !a.integrity.Withdraw(fmt.Errorf("its data differs")) {
				t.Fatal("it does not withdraw by default")
			}
			c.kill(a)
			choose(a)
			a = c.restart(a)
			c.leader().want("GET", "/v1/kv/k?consistent&raw", "", http.StatusOK, "v")
			if _, err := os.Stat(filepath.Join(a.dataDir, "raft/withdrawn")); err == nil {
				t.Error("the next restart withdraws it again")
			}
			if name == "alert only" && a.integrity.Withdraw(fmt.Errorf("its data differs")) {
				t.Error("it withdraws again")
			}
		})
	}
}
