package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
)

// quorumFacts are what is known of the servers.
type quorumFacts struct {
	leader    string // host:port; empty: none
	expect    int    // servers that are to make a cluster, as this one was told; 0: it was not
	dev       bool
	stalled   bool   // this server's disk does not answer
	full      string // why this server cannot write to its disk, and until when; empty: it can
	failure   string // why this server's replica has stopped; empty: it has not
	health    *api.AutopilotHealth
	healthErr error
}

func lookAtQuorum(ctx context.Context, c *chart) []Finding {
	f := quorumFacts{
		expect: c.set.BootstrapExpect, dev: c.set.DevMode,
		stalled: c.stat("raft", "disk_stalled") == "true", failure: c.stat("raft", "failure"),
		full: c.stat("raft", "disk_full"),
	}
	var err error
	if f.leader, err = c.Agent.Leader(ctx); err != nil {
		return fail("see the agent's log", "%v", err)
	}
	if f.leader != "" {
		f.health, f.healthErr = c.Agent.AutopilotHealth(ctx, client.Query{})
	}
	return f.judge()
}

func (f quorumFacts) judge() []Finding {
	switch {
	case f.failure != "":
		return fail("check the disk, then start the agent again", "this server has stopped: %s", f.failure)
	case f.full != "":
		return fail("free some space; the server then rejoins the cluster by itself", "%s", f.full)
	case f.stalled:
		return fail("check the disk", "this server's disk does not answer, so the server has withdrawn from the cluster")
	case f.leader == "" && f.expect > 1:
		return fail("start the servers, and make sure that they reach each other on port 8300: a new cluster waits until all of them have met",
			"there is no leader (bootstrap_expect is %d)", f.expect)
	case f.leader == "":
		return fail("make sure that a majority of the servers runs, and that they reach each other on port 8300", "there is no leader: writes fail")
	case f.healthErr != nil:
		return fail("make sure that a majority of the servers runs, and that they reach each other on port 8300", "the leader, %s, does not report the servers' health: %v", f.leader, f.healthErr)
	}
	return append(f.judgeServers(), f.judgeDisks()...)
}

// judgeDisks names the servers that have measured their disk as slow.
func (f quorumFacts) judgeDisks() []Finding {
	var slow []string
	for _, s := range f.health.Servers {
		if s.SlowDisk != "" {
			slow = append(slow, fmt.Sprintf("%s (a write takes %s)", s.Name, s.SlowDisk))
		}
	}
	if len(slow) == 0 {
		return nil
	}
	return warn("give servers a faster disk: writes and elections wait for it", "slow disk: %s", some(slow))
}

func (f quorumFacts) judgeServers() []Finding {
	voters, least, most := 0, ^uint64(0), uint64(0)
	var ill, joining []string
	for _, s := range f.health.Servers {
		switch {
		case !s.Healthy:
			ill = append(ill, fmt.Sprintf("%s (%s)", s.Name, cmp.Or(s.Problem, s.SerfStatus+lastHeard(s.LastContact))))
		case !s.Voter:
			joining = append(joining, s.Name)
		}
		if s.Voter {
			voters++
			least, most = min(least, s.LastIndex), max(most, s.LastIndex)
		}
	}
	tolerance := f.health.FailureTolerance
	state := fmt.Sprintf("%s with a vote, %s may fail, the leader is %s", terminal.Count(voters, "server"), many(tolerance), f.leader)
	switch {
	case len(ill) > 0:
		return fail("check them and the network between them. Replace servers that are gone for good", "%s; not healthy: %s", state, some(ill))
	case len(joining) > 0:
		return warn("that takes ten seconds", "%s; without a vote yet: %s", state, strings.Join(joining, ", "))
	case f.dev:
		return ok("%s", state)
	case voters == 1:
		return warn("run three, or five", "%s", state)
	case voters%2 == 0:
		return warn(fmt.Sprintf("add or remove a server: %d tolerate no more failures than %d", voters, voters-1), "%s", state)
	}
	return ok("%s; the slowest is %d entries behind", state, most-least)
}

func many(n int) string {
	if n == 0 {
		return "none"
	}
	return fmt.Sprint(n)
}

// lastHeard says when the leader heard a server, of those that it did.
func lastHeard(ago string) string {
	d, err := time.ParseDuration(ago)
	if err != nil || d < 0 {
		return ""
	}
	return fmt.Sprintf(", last heard %s ago", d.Round(time.Millisecond))
}
