package doctor

import (
	"context"
	"strconv"
	"time"

	"muster/catalog/archive"
)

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
		server: c.settings.ServerMode, dev: c.settings.DevMode, isLeader: c.stat("consul", "leader") == "true",
		remote: !c.local, dir: c.settings.SnapshotAgent.Directory,
	}
	f.interval, f.err = time.ParseDuration(c.settings.SnapshotAgent.Interval)
	if f.interval > 0 && f.isLeader && c.local {
		var index uint64
		if index, f.newest, f.err = archive.Newest(f.dir); f.err == nil {
			f.current = strconv.FormatUint(index, 10) == c.stat("catalog", "index")
		}
	}
	return f.evaluate(time.Now())
}

func (f snapshotFacts) evaluate(now time.Time) []Finding {
	switch {
	case !f.server:
		return skip("servers make them")
	case f.dev:
		return skip("everything is kept in memory")
	case f.err != nil:
		return warn("run doctor as root, or as the agent's user", "not known: %v", f.err)
	case f.interval == 0:
		return warn("set snapshot_agent, or run `muster snapshot save` from time to time", "the servers make none automatically")
	case !f.isLeader:
		return skip("the leader makes them, and this agent is not known to be the leader")
	case f.remote:
		return skip("they are on another machine, in %s", f.dir)
	case f.newest.IsZero():
		return warn("wait for the first, "+f.interval.String()+" after the start", "there is none in %s yet", f.dir)
	}
	age := now.Sub(f.newest).Round(time.Second)
	switch {
	case f.current:
		return ok("the newest is %s old, and nothing has changed since", age)
	case age > 2*f.interval: // only a warning: the leader may be new, or the state was unchanged until now
		return warn("if another server was the leader before, it may have newer ones. Otherwise look for `periodic snapshot failed` in the agent's log",
			"the newest here is %s old, although the leader should make one every %s", age, f.interval)
	}
	return ok("the newest is %s old", age)
}
