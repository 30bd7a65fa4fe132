package agent

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testwait"
)

// testCluster runs the agents of one datacenter in this process.
type testCluster struct {
	t  testing.TB
	by map[string]*testAgent
}

// startCluster starts servers s1.. and clients c1.., optionally in the given order, and waits until the cluster is
// stable.
func startCluster(t testing.TB, servers, clients int, order ...string) *testCluster {
	t.Helper()
	return setup{}.startCluster(t, servers, clients, order...)
}

// startCluster starts agents with the settings of s.
func (s setup) startCluster(t testing.TB, servers, clients int, order ...string) *testCluster {
	t.Helper()
	c := &testCluster{t: t, by: map[string]*testAgent{}}
	if order == nil {
		for i := range servers {
			order = append(order, fmt.Sprintf("s%d", i+1))
		}
		for i := range clients {
			order = append(order, fmt.Sprintf("c%d", i+1))
		}
	}
	for _, name := range order {
		s.name, s.client, s.expect, s.dataDir = name, name[0] == 'c', servers, t.TempDir()
		c.start(s)
	}
	c.awaitStable()
	return c
}

// start starts an agent that joins the running ones.
func (c *testCluster) start(s setup) *testAgent {
	c.t.Helper()
	s.join = c.addresses()
	a := s.start(c.t)
	c.by[s.name] = a
	return a
}

// addresses returns the gossip addresses of the running agents.
func (c *testCluster) addresses() []string {
	var out []string
	for _, a := range c.by {
		if !a.dead {
			out = append(out, a.node.LAN.Addr().String())
		}
	}
	return out
}

func (c *testCluster) running() []*testAgent {
	var out []*testAgent
	for _, name := range slices.Sorted(maps.Keys(c.by)) {
		if a := c.by[name]; !a.dead {
			out = append(out, a)
		}
	}
	return out
}

func (c *testCluster) servers() []*testAgent {
	return slices.DeleteFunc(c.running(), func(a *testAgent) bool { return a.client })
}

// awaitStable waits until there is one leader, all running servers vote, and every running agent is alive in
// everybody's catalog and member list. The lists must have its current port. Otherwise a test could move all agents
// before the first move is accepted, and the first agent would know no address that answers.
func (c *testCluster) awaitStable() {
	c.t.Helper()
	c.await("a settled cluster", func() error {
		leader, err := c.agreed()
		if err != nil {
			return err
		}
		voters := 0
		for _, s := range leader.server().replica.Servers() {
			if s.Voter {
				voters++
			}
		}
		if want := len(c.servers()); voters != want {
			return fmt.Errorf("%d voters, want %d", voters, want)
		}
		for _, a := range c.running() {
			for _, b := range c.running() {
				if got := a.lookup(b.name + ".node.consul"); got != b.config().AdvertiseAddr.String() {
					return fmt.Errorf("%s resolves %s to %q", a.name, b.name, got)
				}
				if m := a.node.MemberByID(b.node.ID); m == nil || m.Status != gossip.Alive || m.Port != b.node.LAN.Addr().Port() {
					return fmt.Errorf("%s says of %s: %+v", a.name, b.name, m)
				}
			}
		}
		return nil
	})
}

// agreed returns the leader if all running agents agree on it.
func (c *testCluster) agreed() (*testAgent, error) { return agree(c.running()) }

// agree returns the leader if exactly one of the agents leads and all of them know it.
func agree(agents []*testAgent) (*testAgent, error) {
	var leader *testAgent
	for _, a := range agents {
		if !a.node.IsLeader() {
			continue
		}
		if leader != nil {
			return nil, fmt.Errorf("%s and %s lead", leader.name, a.name)
		}
		leader = a
	}
	if leader == nil {
		return nil, fmt.Errorf("no leader")
	}
	for _, a := range agents {
		if got := a.forwarder.Leader(); got != leader.raftAddr().String() {
			return nil, fmt.Errorf("%s takes %q for the leader, which is %s", a.name, got, leader.raftAddr())
		}
	}
	return leader, nil
}

func (c *testCluster) leader() *testAgent {
	c.t.Helper()
	var leader *testAgent
	c.await("a leader", func() (err error) { leader, err = c.agreed(); return err })
	return leader
}

// await polls until ready returns nil.
func (c *testCluster) await(what string, ready func() error) {
	c.t.Helper()
	testwait.NoError(c.t, what, ready)
}

// kill stops an agent without telling the others.
func (c *testCluster) kill(a *testAgent) {
	c.t.Helper()
	a.abandon()
	a.dead = true
}

// restart starts an agent again on its data directory, with new ports. Under the race detector a server keeps its
// ports, because raft 1.7.3 has a harmless race when a follower's address changes (updateLastAppended).
func (c *testCluster) restart(a *testAgent) *testAgent {
	c.t.Helper()
	delete(c.by, a.name)
	if testrace.Enabled() && !a.client {
		return c.restartInPlace(a)
	}
	return c.start(a.setup)
}

// wipe restarts a server at its old address with an empty data directory.
func (c *testCluster) wipe(a *testAgent) *testAgent {
	c.t.Helper()
	delete(c.by, a.name)
	s := a.setup
	s.dataDir, s.after = c.t.TempDir(), a
	return c.start(s)
}

// everywhere waits until every running agent resolves a name to an answer.
func (c *testCluster) everywhere(what, name, want string) {
	c.t.Helper()
	for _, a := range c.running() {
		a.resolves(what+", at "+a.name, name, want)
	}
}

// awaitDead waits until every running agent's catalog shows the node as failed.
func (c *testCluster) awaitDead(node string) {
	c.t.Helper()
	c.await(node+" is seen to be dead", func() error {
		for _, a := range c.running() {
			if k := a.node.State.Snapshot().Check(node, catalog.SerfHealth); k == nil || k.Status != catalog.Critical {
				return fmt.Errorf("%s says %+v", a.name, k)
			}
		}
		return nil
	})
}

// awaitEqualCatalogs waits until all running agents hold the same rows at the same indexes.
func (c *testCluster) awaitEqualCatalogs() {
	c.t.Helper()
	c.await("equal catalogs", func() error {
		var first []byte
		for i, a := range c.running() {
			var rows bytes.Buffer
			if err := a.node.State.Snapshot().PersistDiscovery(&rows); err != nil {
				return err
			}
			if i == 0 {
				first = rows.Bytes()
			} else if !bytes.Equal(first, rows.Bytes()) {
				return fmt.Errorf("%s differs from %s: %d bytes, %d bytes", a.name, c.running()[0].name, rows.Len(), len(first))
			}
		}
		return nil
	})
}

// external registers a service on a node without an agent, so that it survives any agent's failure.
func (c *testCluster) external(service, address string) {
	c.t.Helper()
	c.running()[0].put("/v1/catalog/register", fmt.Sprintf(`{"Node":"ext-%s","Address":%q,"Service":{"Service":%q}}`, service, address, service))
	c.everywhere("registered", service+".service.consul", address)
}

// joinWAN joins the clusters in the WAN pool and waits until all servers know each other.
func (c *testCluster) joinWAN(others ...*testCluster) {
	c.t.Helper()
	all := c.servers()
	for _, o := range others {
		all[0].want("PUT", "/v1/agent/join/"+o.servers()[0].node.WAN.Addr().String()+"?wan", "", 200, "")
		all = append(all, o.servers()...)
	}
	c.await("all servers in the WAN pool", func() error {
		for _, a := range all {
			alive := 0
			for _, m := range a.node.WAN.Members() {
				if m.Status == gossip.Alive {
					alive++
				}
			}
			if alive != len(all) {
				return fmt.Errorf("%s of %s has met %d", a.name, a.config().Datacenter, alive)
			}
		}
		return nil
	})
}

// restartInPlace restarts a stopped agent on its old ports, so that the others find it immediately.
func (c *testCluster) restartInPlace(a *testAgent) *testAgent {
	c.t.Helper()
	again := a.setup
	again.after = a
	return c.start(again)
}

// awaitVoter waits until the leader lists the server as a voter.
func (c *testCluster) awaitVoter(a *testAgent) {
	c.t.Helper()
	c.await(a.name+" votes", func() error {
		servers := c.leader().server().replica.Servers()
		for _, r := range servers {
			if r.ID == a.node.ID && r.Voter {
				return nil
			}
		}
		return fmt.Errorf("%+v", servers)
	})
}

// writeKeys writes n keys through all agents in turn. requireKeys checks them.
func (c *testCluster) writeKeys(prefix string, n int) {
	c.t.Helper()
	agents := c.running()
	for i := range n {
		agents[i%len(agents)].put(fmt.Sprintf("/v1/kv/%s%d", prefix, i), fmt.Sprint("of ", i))
	}
}

func (c *testCluster) requireKeys(prefix string, n int) {
	c.t.Helper()
	for _, a := range c.running() {
		for i := range n {
			a.want("GET", fmt.Sprintf("/v1/kv/%s%d?raw&consistent", prefix, i), "", 200, fmt.Sprint("of ", i))
		}
	}
}

// shortHold makes requests wait for a leader only a little longer than an election takes.
func shortHold(cfg *config.Config) { cfg.RPCHoldTimeout = 2 * time.Second }

// slowDetection gives a restarting agent several seconds before it is considered failed.
func slowDetection(cfg *config.Config) { cfg.Gossip.LAN.Timing = gossip.WANTiming() }

// quickWANDetection lets the WAN pool find a failure within seconds.
func quickWANDetection(cfg *config.Config) {
	cfg.Gossip.WAN.Timing.ProbeInterval, cfg.Gossip.WAN.Timing.ProbeTimeout = 200*time.Millisecond, 100*time.Millisecond
}

// awaitFailedInWAN waits until the server counts so many members of the WAN pool as failed.
func (a *testAgent) awaitFailedInWAN(want int) {
	a.t.Helper()
	testwait.Equal(a.t, "failed in the WAN pool of "+a.name, want, func() int {
		return len(slices.DeleteFunc(a.node.WAN.Members(), func(m gossip.Member) bool { return m.Status != gossip.Failed }))
	})
}
