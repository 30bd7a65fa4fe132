package agent

import (
	"context"
	"slices"
	"time"

	"muster/catalog/timeline"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/dns/update"
)

// buildTimeline opens a server's timeline. It must record from the state's first change, and be closed after raft.
func (a *Agent) buildTimeline(cfg *config.Config) {
	a.timeline = timeline.Open(timeline.Config{
		Limits: cfg.History, Dir: datadir.Path(cfg.DataDir, "history"), Server: cfg.NodeName,
		Snapshot: a.node.State.Snapshot, Age: a.node.Age, Leads: a.node.IsLeader, RecordText: update.Text,
		Logger: a.logs.With("component", "history"),
	})
	a.node.State.Record(a.timeline)
	a.closers.add("history", func() error { a.timeline.Sync(); return nil })
}

func (a *Agent) startTimeline() {
	a.background("history writer", a.timeline.Run)
	a.background("history of leaders", a.recordLeaders)
	a.background("missing history", func(ctx context.Context) {
		a.timeline.Fill(ctx, timeline.Peers{Export: a.node.Forwarder.Timeline, Addresses: func() []string {
			return slices.DeleteFunc(slices.Clone(a.node.ServerAddrs()), func(addr string) bool { return addr == a.node.RaftAddr.String() })
		}})
	})
}

// leaderCheckInterval is how often a server notes that its leader works. A much longer pause means that it was frozen.
const leaderCheckInterval = time.Second

// recordLeaders tells the timeline about each leader that this server follows.
func (a *Agent) recordLeaders(ctx context.Context) {
	replica, tick := a.node.Replica, time.NewTicker(leaderCheckInterval)
	defer tick.Stop()
	a.timeline.Confirm(replica.CurrentBeforeStart())
	var named, name string // the last address that was looked up, and its server
	for started := false; ; {
		addr, changed := replica.LeaderWatch()
		// The lookup copies all members. Gossip may learn a leader's name later than raft its address.
		if addr != named || addr != "" && name == "" {
			named, name = addr, a.node.ServerNamed(addr)
		}
		looked := time.Now()
		following := name != "" && replica.Ready() && replica.Age() < 2*leaderCheckInterval
		// A server that starts has not lost its leader.
		if started = started || following; following || started && addr == "" {
			a.timeline.Follow(name, replica.Term())
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if following && time.Since(looked) < 2*leaderCheckInterval {
			a.timeline.Confirm(time.Now().Add(-replica.Age()))
		}
	}
}
