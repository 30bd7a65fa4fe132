package simulation

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/plan"
)

// seatTime is how long the leader may take to remove replaced servers. It must find them dead for 10 s.
const seatTime = 25 * time.Second

// keepSeats follows the steps for growing. An enrolled cluster has no bootstrap_expect that keeps it at five servers.
func (c *cluster) keepSeats(at *host) {
	if c.Enrolled && c.Servers > 3 {
		at.insist("PUT", "/v1/operator/autopilot/configuration", jsonOf(object{"MinQuorum": c.Servers}))
	}
}

// keepsAllSeats reports whether no server loses its vote when it dies. The leader removes a dead server from an even number
// of voters, and from a cluster that has just grown beyond its minimum.
func (c *cluster) keepsAllSeats() bool {
	n := len(c.named("servers"))
	return n%2 == 1 && n <= max(3, c.Servers)
}

// replaceServers does what an autoscaling group does. It starts a new server for each old one, and switches the old ones off
// as fast as the quorum allows. Nobody runs a command.
func (c *cluster) replaceServers(s plan.Step) bool {
	old, next := c.named("servers"), c.Servers+1
	for c.everAdded(next) {
		next++
	}
	if !c.audited || !c.votersKnown || len(old) < 3 || next+len(old)-1 > maxServers {
		return false
	}
	returning := c.named(s.At)
	c.votersKnown = false
	for n := range old {
		c.join(c.addHost("s", next+n))
	}
	c.heal(s)
	for _, h := range c.hosts {
		h.backup = nil // it knows only the old servers
		c.writeConfig(h)
	}
	c.rng.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	for voters := 2 * len(old); len(old) > 0; {
		dying := min((voters-1)/2, len(old))
		for _, h := range old[:dying] {
			c.stopAgent(h, s.Value)
			c.world.Forgotten(h.Label)
			if !slices.Contains(returning, h) {
				h.machine.PowerOff()
				c.hosts = slices.DeleteFunc(c.hosts, func(other *host) bool { return other == h })
			}
		}
		c.disturbed()
		old, voters = old[dying:], voters-dying
		c.awaitSeats(c.named(fmt.Sprint("s", next))[0], voters)
	}
	return c.heal(s)
}

func (c *cluster) awaitSeats(at *host, want int) {
	c.await("each new server replaces an old one", seatTime, func() error {
		raft, err := decode[api.RaftConfiguration](at.call("GET", "/v1/operator/raft/configuration", ""))
		if err == nil && len(raft.Servers) != want {
			return fmt.Errorf("raft has %+v, want %d servers", raft.Servers, want)
		}
		return err
	})
}
