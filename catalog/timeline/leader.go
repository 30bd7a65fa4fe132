package timeline

import (
	"time"

	"muster/catalog/api"
)

// Leadership is what a server knows about its leader. The log cannot show the times without one.
type Leadership struct {
	Node string // empty: no leader is known
	Term uint64
	// Confirmed is when the server last knew that the previous leader was working. It is zero if it never did.
	Confirmed time.Time
}

// longElection is the time without a leader from which the history has a gap. A usual election is shorter.
const longElection = 3 * time.Second

// Follow records a change of the leader. A new term means that there was an election, even if this server did not see
// it because it was stopped or frozen.
func (t *Timeline) Follow(l Leadership) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.notifyWriter()
	if l.Node == t.at.Leader && (l.Node == "" || l.Term == t.at.Term) {
		return
	}
	now := time.Now().UTC()
	add := func(e api.HistoryEvent) {
		e.Index = t.at.Index
		t.queue.add(e)
	}
	if t.at.Leader != "" {
		t.at.Leaderless = l.Confirmed.UTC()
		if l.Node == "" {
			add(api.HistoryEvent{Time: now, Kind: api.HistoryLeader, Action: api.ActionLost, Detail: "no leader is known"})
		}
	}
	if l.Node != "" {
		if since := t.at.Leaderless; !since.IsZero() && now.Sub(since) >= longElection {
			add(api.HistoryEvent{From: since.Truncate(time.Millisecond), Time: now, Kind: api.HistoryCluster, Action: api.ActionGap,
				Detail: t.cfg.Server + " knew no leader. Without one, agents drop failed instances by themselves, and the events come later"})
		}
		add(api.HistoryEvent{Time: now, Kind: api.HistoryLeader, Action: api.ActionElected, Node: l.Node})
		t.at.Leaderless = time.Time{}
	}
	t.at.Leader, t.at.Term = l.Node, l.Term
}
