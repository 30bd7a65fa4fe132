package timeline

import (
	"context"
	"slices"
	"time"

	"muster/catalog/api"
)

// Confirm notes a time at which the leader was working. An idle cluster has no log entries that would show it.
func (t *Timeline) Confirm(when time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if when.After(t.confirmed) || inFuture(t.confirmed) {
		t.confirmed = when.UTC()
	}
}

// Follow records the leader's node and term, once this server has caught up with it. An empty node means that no leader
// is known.
func (t *Timeline) Follow(node string, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.notifyWriter()
	e := api.HistoryEvent{Time: time.Now().UTC(), Index: t.at.Index, Kind: api.HistoryLeader, Action: api.ActionLost, Detail: "no leader is known"}
	if node != "" {
		t.enterTerm(term, e.Time)
		e.Action, e.Node, e.Detail = api.ActionElected, node, ""
		if t.guessed && !slices.ContainsFunc(t.at.Missing, func(s Span) bool { return s.After == 0 }) {
			t.lack(Span{Through: t.at.Index, Time: e.Time})
		}
		t.guessed = false
	}
	if node != t.at.Leader {
		t.at.Leader = node
		t.queue.add(e)
	}
}

// longElection is the time without a leader from which the history has a gap. A usual election is shorter.
const longElection = 3 * time.Second

// enterTerm takes the first sign of a term's leader. A new term means that there was an election, even if this server
// was stopped or frozen and did not see it. It began after the last sign of the previous leader: a log entry, or this
// server's own contact.
func (t *Timeline) enterTerm(term uint64, when time.Time) {
	if term <= t.at.Term {
		return
	}
	if since := t.lastSign(); t.at.Term > 0 && !since.IsZero() && when.Sub(since) >= longElection {
		t.queue.add(api.HistoryEvent{From: since.Truncate(time.Millisecond), Time: when, Index: t.at.Index, Kind: api.HistoryCluster, Action: api.ActionGap,
			Detail: t.cfg.Server + " knows of no leader in this time. Without one, agents drop failed instances by themselves, and the events come later"})
		// A new server knows the earlier elections only from the log. The others have seen them.
		t.guessed = t.guessed || t.at.Leader == "" && t.confirmed.IsZero()
	}
	t.at.Term = term
}

// leaderCheckInterval is how often a server notes that its leader works. A much longer pause means that it was frozen.
const leaderCheckInterval = time.Second

// Replica is this server's raft member.
type Replica interface {
	LeaderWatch() (addr string, changed <-chan struct{})
	Term() uint64
	Ready() bool
	Age() time.Duration
	CurrentBeforeStart() time.Time
}

// RecordLeaders records each leader that this server follows, until ctx ends. nameAt returns the name of the server with an
// address, or "".
func (t *Timeline) RecordLeaders(ctx context.Context, replica Replica, nameAt func(addr string) string) {
	tick := time.NewTicker(leaderCheckInterval)
	defer tick.Stop()
	t.Confirm(replica.CurrentBeforeStart())
	var named, name string // the last address that was looked up, and its server
	for started := false; ; {
		addr, changed := replica.LeaderWatch()
		// The lookup copies all members. Gossip may learn a leader's name later than raft its address.
		if addr != named || addr != "" && name == "" {
			named, name = addr, nameAt(addr)
		}
		looked := time.Now()
		following := name != "" && replica.Ready() && replica.Age() < 2*leaderCheckInterval
		// A server that starts has not lost its leader.
		if started = started || following; following || started && addr == "" {
			t.Follow(name, replica.Term())
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if following && time.Since(looked) < 2*leaderCheckInterval {
			t.Confirm(time.Now().Add(-replica.Age()))
		}
	}
}
