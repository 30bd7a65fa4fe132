package agent

import (
	"context"
	"slices"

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

// recordLeaders records each leader that this server follows. The log cannot show the times without one.
func (a *Agent) recordLeaders(ctx context.Context) {
	for started := false; ; {
		addr, changed := a.node.Replica.LeaderWatch()
		members := a.node.LAN.Changed()
		name := a.node.ServerNamed(addr)
		// A server that starts has not lost its leader. Gossip may learn a leader's name later than raft its address.
		if started = started || name != ""; started && (name != "" || addr == "") {
			a.timeline.LeaderIs(name)
			members = nil
		}
		select {
		case <-changed:
		case <-members:
		case <-ctx.Done():
			return
		}
	}
}
