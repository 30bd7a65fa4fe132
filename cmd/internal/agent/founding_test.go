package agent

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/config"
)

// startJoining starts an agent on the usual gossip port. It joins the named hosts, whose agents need not run yet.
func (c *testCluster) startJoining(t *virtualT, s setup, hosts ...string) *testAgent {
	t.Helper()

	for _, name := range hosts {
		s.join = append(s.join, t.host(name).addr.String())
	}
	s.tweak = func(cfg *config.Config) { cfg.Ports.SerfLAN = 8301 }

	c.by[s.name] = s.start(t)
	return c.by[s.name]
}

func TestDevServersFormOneCluster(t *testing.T) {
	// Each server is followed by those that it joins. They start in this order, 10 s apart.
	for name, servers := range map[string]string{
		"the first starts first":      "s1, s2 s1, s3 s1",
		"the first starts last":       "s2 s1, s3 s1, s1",
		"a chain from its end":        "s3 s2, s2 s1, s1",
		"two meet before the first":   "s2 s1 s3, s3 s1 s2, s1",
		"all have the same list":      "s1 s1 s2 s3, s2 s1 s2 s3, s3 s1 s2 s3",
		"the first joins only itself": "s2 s1, s1 s1",
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := &testCluster{t: t, by: map[string]*testAgent{}}

				var written []string
				for server := range strings.SplitSeq(servers, ", ") {
					hosts := strings.Fields(server)
					a := c.startJoining(t, setup{name: hosts[0]}, hosts[1:]...)
					time.Sleep(10 * time.Second)

					if status, _, _ := a.try("PUT", "/v1/kv/"+a.name, "kept"); status == 200 {
						written = append(written, a.name)
					}
				}

				c.awaitStable()
				if len(written) == 0 {
					t.Error("no server has taken a write")
				}
				for _, key := range written {
					c.leader().want("GET", "/v1/kv/"+key+"?raw", "", 200, "kept")
				}
			})
		})
	}
}

func TestDevServersStayOutOfARealCluster(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		durable := c.startJoining(t, setup{name: "s1", dataDir: t.TempDir()})
		client := c.startJoining(t, setup{name: "c1", dataDir: t.TempDir(), client: true}, "s1")
		c.awaitStable()
		c.startJoining(t, setup{name: "empty"}, "s1").logged("a -dev server cannot vote beside s1")
		time.Sleep(10 * time.Second)
		if used := client.node.ServerAddrs(); len(used) != 1 {
			t.Errorf("beside an empty -dev server, the client uses %v, want only s1", used)
		}

		// These two are a cluster, and outnumber the real one.
		c.startJoining(t, setup{name: "d1"})
		second := c.startJoining(t, setup{name: "d2"}, "d1")
		second.put("/v1/kv/a", "dev")
		second.mustPut("/v1/agent/join/"+durable.addr(), "")
		time.Sleep(30 * time.Second)

		if seats := durable.server().replica.Servers(); len(seats) != 1 {
			t.Errorf("raft has %+v, want only s1", seats)
		}
		if used := client.node.ServerAddrs(); len(used) != 1 || used[0] != durable.raftAddr().String() {
			t.Errorf("the client uses %v, want only s1", used)
		}
		durable.resolves("only s1 is a server", "consul.service.consul", durable.addr())
	})
}

func TestRealServerFollowsDevLeaderWithoutVote(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		dev := c.startJoining(t, setup{name: "d1"})
		c.startJoining(t, setup{name: "s1", dataDir: t.TempDir(), expect: 3}, "d1")
		time.Sleep(30 * time.Second)

		c.external("web", "192.0.2.1")
		if !dev.node.IsLastVoter() {
			t.Errorf("raft has %+v, want only d1 to vote", dev.server().replica.Servers())
		}
	})
}

func TestBootstrapWithExpectOne(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		a := setup{dataDir: t.TempDir(), expect: 1, files: map[string]string{"a.json": `{"bootstrap": true}`}}.start(t)
		a.resolves("it founds a cluster", "consul.service.consul", a.addr())
	})
}

func TestRestartedFirstDevServerSaysHowToJoin(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := &testCluster{t: t, by: map[string]*testAgent{}}
		first := c.startJoining(t, setup{name: "s1"})
		second := c.startJoining(t, setup{name: "s2"}, "s1")
		c.startJoining(t, setup{name: "s3"}, "s1")
		c.awaitStable()
		first.put("/v1/kv/a", "kept")

		// The others keep trying to reach a failed member. If they never missed s1, they would meet its successor only by
		// chance, when they draw it for a periodic exchange of state.
		c.kill(first)
		second.logged("member failed", "component=gossip ", "member=s1")
		alone := c.startJoining(t, setup{name: "s1"})
		alone.logged("this server withdraws", "restart it with -join")
		alone.logged("server not added to raft", "restart it with -join")

		c.kill(alone)
		c.startJoining(t, setup{name: "s1"}, second.name).shows("/v1/kv/a?raw&stale", 200, "kept")
	})
}

func TestDevServerWithASharedJoinList(t *testing.T) {
	for _, tc := range []struct {
		name, join string
		bound      bool // it has -bind, and otherwise listens on 127.0.0.1
		leads      bool
	}{
		{name: "the name of its host", join: "own", leads: true},
		{name: "the same with -bind", join: "own", bound: true, leads: true},
		{name: "localhost in both families", join: "localhost", leads: true},
		{name: "also hosts that cannot reach it", join: "own 10.9.0.99 unknown", leads: true},
		{name: "also a host that can", join: "own 10.9.0.99", bound: true},
		{name: "also a name that may come", join: "own unknown", bound: true},
		{name: "also another port", join: "own localhost:8311"},
		{name: "also another port, with -bind", join: "own localhost:8311", bound: true},
		{name: "also another address on loopback", join: "127.0.0.1 127.0.0.2"},
		{name: "only another host", join: "192.0.2.99"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				t.records.Store("own", []netip.Addr{netip.MustParseAddr("127.0.1.1")})
				t.records.Store("localhost", []netip.Addr{netip.IPv6Loopback(), loopback})

				a := setup{join: strings.Fields(tc.join), tweak: func(cfg *config.Config) {
					cfg.Ports.SerfLAN = 8301
					if !tc.bound {
						cfg.BindAddr = loopback
						cfg.AdvertiseAddr = loopback
					}
				}}.start(t)
				time.Sleep(10 * time.Second)

				if leads := a.node.IsLeader(); leads != tc.leads {
					t.Errorf("it leads: %t, want %t", leads, tc.leads)
				}
			})
		})
	}
}
