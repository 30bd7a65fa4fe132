package agent

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/config"
	"muster/contrib/testkit/testwait"
)

// Servers can leave one by one, but not if the rest would lose the quorum.
func TestServersLeave(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 1)
		dead := c.servers()[0]
		c.kill(dead)
		c.awaitDead(dead.name)
		leader := c.leader()
		for _, a := range c.servers() {
			if code, text := a.call("PUT", "/v1/agent/leave", ""); code != 409 || !strings.Contains(text, "First start "+dead.name) {
				t.Errorf("%s leaves: %d %s", a.name, code, text)
			}
			if code, text := leader.call("DELETE", "/v1/operator/raft/peer?id="+a.node.ID, ""); code != 409 || !strings.Contains(text, "First start "+dead.name) {
				t.Errorf("%s is removed: %d %s", a.name, code, text)
			}
		}
		leader = c.leader()
		leader.want("PUT", "/v1/kv/k", "x", 200, "true")
		leader.want("DELETE", "/v1/operator/raft/peer?id="+dead.node.ID, "", 200, "")
		for _, a := range c.servers() {
			a.want("PUT", "/v1/agent/leave", "", 200, "")
			<-a.Done()
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			a.dead = true
			if left := c.servers(); len(left) > 0 {
				left[0].want("PUT", "/v1/kv/k", a.name, 200, "true")
			}
		}
	})
}

// A leaving agent's registrations are removed once, and do not reappear while the agent still serves.
func TestLeavingAgentStaysAway(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{tweak: func(cfg *config.Config) { cfg.LeaveDrainTime = 2 * time.Second }}.startCluster(t, 3, 1)
		leader := c.leader()
		follower := c.servers()[0]
		if follower == leader {
			follower = c.servers()[1]
		}
		for _, a := range []*testAgent{c.by["c1"], follower} {
			a.want("PUT", "/v1/agent/service/register", `{"Name":"web","Address":"192.0.2.1"}`, 200, "")
			leader.resolves("before", "web.service.consul", "192.0.2.1")
			ctx, cancel := context.WithCancel(t.Context())
			writes := make(chan []string)
			go func() { writes <- presence(ctx, leader, a.name) }()
			slowest := make(chan time.Duration)
			go func() {
				var worst time.Duration
				for ctx.Err() == nil {
					began := time.Now()
					a.want("PUT", "/v1/kv/k", "through the leaving agent", 200, "true")
					worst = max(worst, time.Since(began))
				}
				slowest <- worst
			}()
			a.want("PUT", "/v1/agent/leave", "", 200, "")
			cancel()
			t.Logf("the slowest write through %s took %v", a.name, <-slowest)
			if got := <-writes; len(got) != 2 {
				t.Errorf("the node of %s was added and removed repeatedly: %q", a.name, got)
			}
			if servers := leader.server().replica.Servers(); a == follower && len(servers) != 2 {
				t.Errorf("raft still has %+v", servers)
			}
			leader.resolves("after", "web.service.consul", "")
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			a.dead = true
		}
	})
}

// presence records how a node's rows change in an agent's catalog until ctx ends.
func presence(ctx context.Context, a *testAgent, node string) []string {
	var seen []string
	for {
		snap := a.node.State.Snapshot()
		changed := snap.NodeIndex(node).Changed
		now := fmt.Sprintf("node %t, %d services", snap.Node(node) != nil, len(snap.InstancesOn(node)))
		if len(seen) == 0 || seen[len(seen)-1] != now {
			seen = append(seen, now)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return seen
		}
	}
}

// retry_max stops an agent that has met nobody. An agent that finds its old peers continues.
func TestRetryMax(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 0)
		s := c.servers()[0]
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		nobody := func(cfg *config.Config) {
			cfg.Gossip.LAN.Join, cfg.Gossip.LAN.RetryInterval, cfg.Gossip.LAN.RetryMax = []string{"127.0.0.1:1"}, time.Millisecond, 2
		}
		again := s.setup
		again.tweak, again.join = nobody, nil
		back := again.start(t)
		testwait.Equal(t, "it logs that it keeps running", "true", func() string {
			return fmt.Sprint(strings.Contains(back.log.String(), "no address to join answers"))
		})
		lonely := setup{name: "lonely", client: true, dataDir: t.TempDir(), tweak: nobody}.start(t)
		lonely.dead = true // Close returns the join error
		select {
		case <-lonely.Done():
		case <-back.Done():
			t.Error("a member ended")
		case <-time.After(testwait.Timeout):
			t.Error("an agent that found no peer keeps running")
		}
	})
}

// The last server restarts while retry_join lists only a retired one.
func TestRetryMaxKeepsTheLastServerRunning(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 2, 0)
		retired := c.servers()[0]
		last := c.servers()[1]

		retired.want("PUT", "/v1/agent/leave", "", 200, "")
		<-retired.Done()
		last.want("PUT", "/v1/kv/k", "x", 200, "true")
		if err := last.Close(); err != nil {
			t.Fatal(err)
		}

		again := last.setup
		again.join = nil
		again.tweak = func(cfg *config.Config) {
			cfg.Gossip.LAN.Join = []string{"127.0.0.1:1"}
			cfg.Gossip.LAN.RetryInterval = time.Second
			cfg.Gossip.LAN.RetryMax = 3
		}
		back := again.start(t)

		testwait.Until(t, "the end of the attempts", func() bool { return strings.Contains(back.log.String(), "no address to join answers") })
		back.want("PUT", "/v1/kv/k", "y", 200, "true")
	})
}

// A server restarts as a client without a leave, and a new server takes its seat.
func TestServerBecomesClient(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 3, 0)
		c.joinWAN()
		former := c.by["s3"]
		c.kill(former)

		again := former.setup
		again.client = true
		c.start(again)
		c.by["s1"].shows("/v1/operator/autopilot/health", 429, "it has become a client")
		c.by["s1"].awaitFailedInWAN(1)

		c.awaitVoter(c.start(setup{name: "s4", dataDir: t.TempDir(), expect: 3}))
		c.awaitStable()
		c.by["s1"].awaitFailedInWAN(0)

		if i := c.leader().node.Snapshot().Instance("s3", "consul"); i != nil {
			t.Errorf("the servers' service still has %+v", i)
		}
	})
}
