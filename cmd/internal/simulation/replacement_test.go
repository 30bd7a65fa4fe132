package simulation

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/plan"
)

// seatTime is how long the leader may take to remove dead servers beyond the size. It must find them dead for 10 s.
const seatTime = 25 * time.Second

// keepSeats follows the steps for growing. bootstrap_expect keeps a cluster at five servers only if all have it.
func (c *cluster) keepSeats(at *host) {
	if (c.Enrolled || c.Unnumbered > 0) && c.Servers > 3 {
		at.insist("PUT", "/v1/operator/autopilot/configuration", jsonOf(object{"MinQuorum": c.Servers}))
	}
}

// keepsAllSeats reports whether no server loses its vote when it dies. It also wants an odd number of them, which the
// steps that lose a minority rely on.
func (c *cluster) keepsAllSeats() bool {
	n := len(c.named("servers"))
	return n%2 == 1 && n <= c.size()
}

// size returns how many dead voters keep their vote.
func (c *cluster) size() int { return max(3, c.Servers) }

// nextServer returns the lowest number that no server has had.
func (c *cluster) nextServer() int {
	next := c.Servers + 1
	for c.everAdded(next) {
		next++
	}

	return next
}

// cancelRollout starts a minority of new servers, and switches them off for good. Nobody runs a command. Afterwards the old
// servers must be the only voters.
func (c *cluster) cancelRollout(s plan.Step) bool {
	old := c.named("servers")
	next := c.nextServer()
	if !c.audited || !c.votersKnown || len(old) != c.size() || next+s.Size-1 > maxServers {
		return false
	}

	replaced := c.named(s.At)
	c.votersKnown = false

	var added []*host
	for n := range s.Size {
		h := c.addHost("s", next+n)
		c.join(h)
		added = append(added, h)
	}

	if s.Time > 0 {
		c.observe(time.Duration(s.Time))
	} else {
		c.heal(s)
		c.replaceForAWhile(replaced, added[0], len(old)+len(added))
	}

	for _, h := range added {
		c.stopAgent(h, s.Value)
		c.world.Forgotten(h.Label)
		h.machine.PowerOff()
		c.hosts = slices.DeleteFunc(c.hosts, func(other *host) bool { return other == h })
	}

	c.disturbed()
	c.awaitSeats(old[0], len(old))

	return c.heal(s)
}

// replaceForAWhile switches old servers off until they have lost their seats, and starts them again.
func (c *cluster) replaceForAWhile(old []*host, at *host, voters int) {
	for _, h := range old {
		c.stopAgent(h, "stop")
		c.world.Forgotten(h.Label)
		c.awaitSeats(at, voters-1)
		c.heal(plan.Step{})
	}
}

// replaceServers does what an autoscaling group does. It starts a new server for each old one, and switches the old ones off
// as fast as the quorum allows. Nobody runs a command.
func (c *cluster) replaceServers(s plan.Step) bool {
	old := c.named("servers")
	next := c.nextServer()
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

// demote restarts a server as a client, without a leave, and later as a server again. Meanwhile it counts as a dead server.
func (c *cluster) demote(s plan.Step) bool {
	h := c.answering(s.At)
	if !c.canLoseData(h) || !h.Server || c.Enrolled {
		return false
	}

	servers := len(c.named("servers"))
	seats := max(servers-1, min(servers, c.size()))
	c.votersKnown = false

	c.restartInRole(h, s.Value, false)
	c.observe(seatTime)
	c.awaitSeats(c.named("servers")[0], seats)
	c.restartInRole(h, s.Value, true)

	return c.heal(s)
}

func (c *cluster) restartInRole(h *host, how string, server bool) {
	c.stopAgent(h, how)
	h.Server = server
	c.writeConfig(h)
	c.startAgent(h)
}

func (c *cluster) awaitSeats(at *host, want int) {
	c.await("dead servers beyond the size go", seatTime, func() error {
		raft, err := decode[api.RaftConfiguration](at.call("GET", "/v1/operator/raft/configuration", ""))
		if err == nil && len(raft.Servers) != want {
			return fmt.Errorf("raft has %+v, want %d servers", raft.Servers, want)
		}
		return err
	})
}
