package simulation

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// formTime is how long a healed cluster may take until all servers vote. A new one must first keep up for 10 s.
const formTime = 60 * time.Second

// heal ends all faults, starts all agents, and audits the cluster.
func (c *cluster) heal(plan.Step) bool {
	if c.audited {
		return false
	}
	c.repairNetwork(plan.Step{})
	c.repairDisks(plan.Step{})
	c.repairAPIServer(plan.Step{})
	c.resume(plan.Step{})
	c.start(plan.Step{At: "all"})
	c.await("a majority elects, and all servers vote", formTime, c.formed)
	c.await("the test works", 2*model.HealTime, func() error {
		if !c.world.Calm() || slices.ContainsFunc(c.hosts, func(h *host) bool { return !c.world.Current(h.Label) }) {
			return errors.New("the model does not become calm")
		}
		return nil
	})
	c.awaitPods()
	c.votersKnown = c.keepsAllSeats()
	for _, h := range c.hosts {
		c.registered(h) // programs repeat the reports that failed
	}
	if last := c.stopWorkload(); last != nil {
		last.ReadAll(c.named("servers")[0].endpoint())
		if err := last.CheckWatches(c.endpoints()); err != nil {
			broken("a watch sees the last state", "%v", err)
		}
	}
	c.audit()
	if len(c.workloads) == 0 {
		c.world.Begin()
	}
	c.startWorkload()
	c.audited = true
	return true
}

// await observes the cluster until a condition holds.
func (c *cluster) await(promise string, limit time.Duration, holds func() error) {
	for deadline := time.Now().Add(limit); ; c.observe(500 * time.Millisecond) {
		err := holds()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			broken(promise, "after %v: %v", limit, err)
		}
	}
}

// formed returns an error unless the servers are exactly the voters, and all agents are ready.
func (c *cluster) formed() error {
	type members struct {
		Servers []struct {
			Node  string
			Voter bool
		}
	}
	servers := c.named("servers")
	raft, err := decode[members](servers[0].call("GET", "/v1/operator/raft/configuration", ""))
	if err != nil {
		return err
	}
	var got, want []string
	for _, s := range raft.Servers {
		got = append(got, fmt.Sprint(s.Node, " votes: ", s.Voter))
	}
	for _, h := range servers {
		want = append(want, fmt.Sprint(h.Node, " votes: ", true))
	}
	slices.Sort(want)
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("raft has %q, want %q", got, want)
	}
	for _, h := range c.observers() {
		if r := h.call("GET", "/v1/health/ready", ""); r.status != http.StatusOK {
			return fmt.Errorf("%s is not ready: %v", h.Label, r)
		}
	}
	return nil
}

// audit checks everything once. The cluster is healthy.
func (c *cluster) audit() {
	c.world.Advance()
	for _, h := range c.observers() {
		c.askAboutAll(h)
		for range 3 {
			c.compareWays(h, c.someQuestion(h))
			c.checkRead(h)
		}
		c.checkRecursion(h)
		if c.homeAgent(h.Label) != nil {
			c.checkPast(h)
		}
		if h.Server && c.Transfers {
			c.checkTransfer(h)
		}
	}
	servers := c.named("servers")
	c.checkKeys(servers[0])
	c.checkLocks(servers[0])
	c.await("certificates are renewed", time.Minute, c.renewed)
	c.await("every copy equals the leader's", 5*time.Second, c.copiesEqual)
	if c.Transfers {
		c.awaitSecondary(servers[0])
	}
	if c.ACL {
		c.awaitTokenCopies()
		c.checkAccess(aclRowsAt(servers[0]))
	}
}

func (c *cluster) checkKeys(at *host) {
	for key, possible := range c.world.Keys() {
		r := at.call("GET", keyPath(key)+"?consistent&raw", "")
		if r.status != http.StatusOK && r.status != http.StatusNotFound || !slices.Contains(possible, r.body) {
			broken("acknowledged writes stay", "%s reads the key %q as %d %.20q, want one of %.20q", at.Label, key, r.status, r.body, possible)
		}
	}
}

func (c *cluster) checkLocks(at *host) {
	holders, known := holdersAt(at)
	for _, l := range c.locks {
		if held := holders[l.Key()] != ""; known && !slices.Contains(c.world.Held(l), held) {
			broken("a lock lasts as long as its node and its check", "%s is held: %t", l.Key(), held)
		}
	}
}

// copiesEqual returns an error unless each agent of dc1 has the rows of the leader.
func (c *cluster) copiesEqual() error {
	for _, path := range c.tablePaths() {
		if strings.Contains(path, "/node/") { // the other paths have the same rows
			continue
		}
		want := c.named("servers")[0].call("GET", withParameter(path, "consistent"), "")
		for _, h := range c.observers() {
			own, exists := h.ownCopy(path)
			if h.Datacenter != model.Home || !exists {
				continue
			}
			if got := h.call("GET", own, ""); got != want {
				return fmt.Errorf("%s at %s: %s", own, h.Label, difference(got, want))
			}
		}
	}
	return c.accountsEqual()
}
