package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/catalog/archive"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// quorumFacts describes the servers.
type quorumFacts struct {
	leader    string // host:port; empty if there is none
	founding  foundingFacts
	dev       bool
	stalled   bool   // this server's disk does not answer
	full      string // why this server cannot write to its disk, and until when; empty if it can
	failure   string // why this server's replica has stopped; empty if it runs
	health    *api.AutopilotHealth
	healthErr error
	keepsDead bool // cleanup_dead_servers is off
}

func checkQuorum(ctx context.Context, c *agentInfo) []Finding {
	f := quorumFacts{
		dev:     c.settings.DevMode,
		stalled: c.stats().Flag(stats.DiskStalled), failure: c.stats().Text(stats.RaftFailure),
		full: c.stats().Text(stats.DiskFull),
	}
	var err error
	if f.leader, err = c.Agent.Leader(ctx); err != nil {
		return fail("see the agent's log", "%v", err)
	}
	if f.leader != "" {
		f.health, f.healthErr = c.ask.serverHealth()
	}

	if f.evaluateSize() != nil {
		config, err := c.Agent.AutopilotConfig(ctx, client.Query{})
		f.keepsDead = err == nil && !config.CleanupDeadServers
	}

	members, _ := c.ask.members() // the check of the members reports the error
	f.founding = foundingFactsOf(members)

	return slices.Concat(f.evaluate(), evaluateDevServers(members))
}

func (f quorumFacts) evaluate() []Finding {
	switch {
	case f.failure != "":
		return fail("check the disk, then start the agent again", "this server has stopped: %s", f.failure)
	case f.full != "":
		return fail("free some space; the server then rejoins the cluster by itself", "%s", f.full)
	case f.stalled:
		return fail("check the disk", "this server's disk does not answer, so the server has disconnected from the others")
	case f.leader == "" && f.founding.waits():
		return f.founding.evaluate()
	case f.leader == "" && len(f.founding.empty) > 0:
		return fail("make sure that a majority of the servers with data runs, and that all reach each other on port 8300. "+
			`If most have lost their data, follow "When most servers are lost" in fix/recovery.md`,
			"there is no leader: writes fail, and empty servers (%s) have no vote", shortList(f.founding.empty))
	case f.leader == "":
		return fail("make sure that a majority of the servers runs, and that they reach each other on port 8300", "there is no leader: writes fail")
	case f.healthErr != nil:
		return fail("make sure that a majority of the servers runs, and that they reach each other on port 8300", "the leader, %s, does not report the servers' health: %v", f.leader, f.healthErr)
	}
	return slices.Concat(f.evaluateServers(), f.evaluateSize(), f.evaluateDisks())
}

// evaluateSize is silent while the size has no effect.
func (f quorumFacts) evaluateSize() []Finding {
	if f.health == nil || f.keepsDead {
		return nil
	}

	return EvaluateSize(f.health)
}

// evaluateDisks names the servers that report a slow disk.
func (f quorumFacts) evaluateDisks() []Finding {
	var slow []string
	for _, s := range f.health.Servers {
		if s.SlowDisk != "" {
			slow = append(slow, fmt.Sprintf("%s (a write takes %s)", s.Name, s.SlowDisk))
		}
	}
	if len(slow) == 0 {
		return nil
	}
	return warn("give servers a faster disk: writes and elections wait for it", "slow disk: %s", shortList(slow))
}

func (f quorumFacts) evaluateServers() []Finding {
	voters, minIndex, maxIndex := 0, ^uint64(0), uint64(0)
	var unhealthy, joining []string
	for _, s := range f.health.Servers {
		switch {
		case !s.Healthy:
			problem := cmp.Or(s.Problem, s.SerfStatus+lastHeard(s.LastContact))
			unhealthy = append(unhealthy, fmt.Sprintf("%s (%s)", cmp.Or(s.Name, s.Address), problem))
		case !s.Voter:
			joining = append(joining, s.Name)
		}
		if s.Voter {
			voters++
			minIndex, maxIndex = min(minIndex, s.LastIndex), max(maxIndex, s.LastIndex)
		}
	}
	tolerance := f.health.FailureTolerance
	state := fmt.Sprintf("%s with a vote, %s may fail, the leader is %s", terminal.Count(voters, "server"), countOrNone(tolerance), f.leader)
	switch {
	case len(unhealthy) > 0:
		return fail("check them and the network between them. Replace servers that are gone for good. "+
			"On one that was rebuilt at another address, run `muster join ADDRESS` before you add further servers",
			"%s; not healthy: %s", state, shortList(unhealthy))
	case len(joining) > 0:
		return warn("wait: a new server gets its vote after about ten seconds", "%s; without a vote yet: %s", state, strings.Join(joining, ", "))
	case f.dev:
		return ok("%s", state)
	case voters == 1:
		return warn("run three, or five", "%s", state)
	case voters%2 == 0:
		return warn(fmt.Sprintf("add or remove a server: %d tolerate no more failures than %d", voters, voters-1), "%s", state)
	}
	return ok("%s; the slowest is %d entries behind", state, maxIndex-minIndex)
}

func countOrNone(n int) string {
	if n == 0 {
		return "none"
	}
	return fmt.Sprint(n)
}

// lastHeard describes the leader's last contact with a server. It returns "" if there was none.
func lastHeard(ago string) string {
	d, err := time.ParseDuration(ago)
	if err != nil || d < 0 {
		return ""
	}
	return fmt.Sprintf(", last heard %s ago", d.Round(time.Millisecond))
}

func checkLineages(_ context.Context, c *agentInfo) []Finding {
	members, err := c.ask.members()
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return evaluateLineages(members)
}

// evaluateLineages finds servers whose raft lineage differs from the cluster's.
func evaluateLineages(members []api.AgentMember) []Finding {
	groups := client.Histories(members)
	if len(groups) < 2 {
		return ok("all servers have the same raft history")
	}
	var others []string
	for _, g := range groups[1:] {
		others = append(others, g.String())
	}

	remedy := "choose the data to keep. Each server with other data " + rejoinRemedy
	if _, durable := liveServersByKind(members); len(durable) == 0 {
		remedy = devRejoinRemedy
	}

	return fail(remedy, "servers hold different data: %v, but %s", groups[0], strings.Join(others, ", "))
}

// recentDifference is how long doctor warns after a copy was repaired.
const recentDifference = time.Hour

// rejoinRemedy explains how to replace a server's data without losing writes that only it holds. Callers put the
// subject in front of it. Without -stale, another server would answer the export.
const rejoinRemedy = "may hold acknowledged writes that the others lack. Export them on that server first: " +
	"`muster kv export -stale > keys.json` and `muster snapshot save -stale old.snap`. " +
	"Then stop the agent, and move the directory raft out of its data directory. " +
	"Set retry_join to the other servers, and remove bootstrap and bootstrap_expect, or it may start its own cluster again. " +
	"Start the agent: it joins with the cluster's data"

func checkCopies(_ context.Context, c *agentInfo) []Finding {
	return evaluateCopies(c.stats())
}

// evaluateCopies reports what the agent found when it compared its data with that of the servers.
func evaluateCopies(info stats.Values) []Finding {
	const remedy = "run `muster doctor` on the servers. A server may have been started from an old copy of its data directory, and have lost writes"
	age, hasDiffered := info.Duration(stats.LastDifferingAge)
	switch {
	case !info.Has(stats.DifferencesGroup):
		return skip("this version of the agent does not compare its data")
	case info.Flag(stats.Withdrawn):
		return fail("this server "+rejoinRemedy, "%s", info.Text(stats.DifferingServer))
	case info.Text(stats.DifferingServer) != "":
		return fail("compare the servers with `muster kv export -stale` on each, and choose the data to keep. If that is the data of the others: this server "+rejoinRemedy,
			"this server still takes part, but %s", info.Text(stats.DifferingServer))
	case info.Text(stats.DifferingCopy) != "":
		return fail(remedy, "a copy of the catalog differs from its server's and waits to be reloaded: %s", info.Text(stats.DifferingCopy))
	case hasDiffered && age < recentDifference:
		return warn(remedy, "the copy of the catalog of %s differed from its server's %s ago, and was reloaded (%s in all since the start)",
			info.Text(stats.LastDiffering), age, info.Text(stats.DifferingCopies))
	}
	return ok("no difference from the data of the servers is known")
}

// snapshotFacts describes the periodic snapshots.
type snapshotFacts struct {
	server   bool
	dev      bool
	isLeader bool          // this server is the leader, which makes the snapshots
	remote   bool          // the agent runs on another machine
	interval time.Duration // of snapshot_agent; 0 if off
	dir      string
	err      error     // the directory could not be read
	newest   time.Time // zero if there is none
	current  bool      // the state has not changed since the newest snapshot
}

func checkSnapshots(_ context.Context, c *agentInfo) []Finding {
	f := snapshotFacts{
		server: c.settings.ServerMode, dev: c.settings.DevMode, isLeader: c.stats().Flag(stats.IsLeader),
		remote: !c.local, dir: c.settings.SnapshotAgent.Directory,
	}
	f.interval, f.err = time.ParseDuration(c.settings.SnapshotAgent.Interval)
	if f.interval > 0 && f.isLeader && c.local {
		f.readNewest(c.stats().Text(stats.CatalogIndex))
	}
	return f.evaluate(time.Now())
}

// readNewest looks at the directory, given the index of the agent's catalog.
func (f *snapshotFacts) readNewest(catalogIndex string) {
	reached, _ := strconv.ParseUint(catalogIndex, 10, 64) // without it, the dates decide

	var index uint64
	index, f.newest, f.err = archive.Newest(f.dir, reached)
	f.current = index == reached
}

func (f snapshotFacts) evaluate(now time.Time) []Finding {
	switch {
	case !f.server:
		return skip("servers make them")
	case f.dev:
		return skip("everything is kept in memory")
	case errors.Is(f.err, fs.ErrPermission):
		return skipClosed("their directory")
	case f.err != nil:
		return warn("run doctor as root, or as the agent's user", "not known: %v", f.err)
	case f.interval == 0:
		return warn("set snapshot_agent, or run `muster snapshot save` from time to time", "the servers make none automatically")
	case !f.isLeader:
		return skip("the leader makes them, and this agent is not known to be the leader")
	case f.remote:
		return skip("they are on another machine, in %s", f.dir)
	case f.newest.IsZero():
		return warn("a new server makes its first after one interval. After that, look for `periodic snapshot failed` in the agent's log",
			"there is none in %s yet", f.dir)
	}
	age := now.Sub(f.newest).Round(time.Second)
	switch {
	case age < -clockFailOffset:
		return warn("check this machine's clock. If it is right, the next snapshot gets the right date",
			"the newest is dated %s, which is %s in the future", f.newest.Format(time.RFC3339), -age)
	case f.current:
		return ok("the newest is %s old, and nothing has changed since", age)
	case age > 2*f.interval: // only a warning: the leader may be new, or the state was unchanged until now
		return warn("if another server was the leader before, it may have newer ones. Otherwise look for `periodic snapshot failed` in the agent's log",
			"the newest here is %s old, although the leader should make one every %s", age, f.interval)
	}
	return ok("the newest is %s old", age)
}
