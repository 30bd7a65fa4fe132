package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// graceClock ends the sessions of nodes whose agent is dead, while this server leads. DNS drops a dead node within
// about a second. Locks wait for the grace period, so that an agent can restart without losing them. A new leader does
// not know when an agent died, and starts the period again.
type graceClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	grace    func() time.Duration // session_node_grace
	log      *slog.Logger

	died map[string]time.Time // by folded node name
}

// graceMinInterval is the minimum time between two passes, because any change of a check wakes this clock.
const graceMinInterval = 200 * time.Millisecond

// run ends sessions during one term, until ctx ends.
func (c *graceClock) run(ctx context.Context) {
	c.died = map[string]time.Time{}
	for failing := false; ; {
		snap := c.snapshot()
		_, sessions := snap.Sessions()
		checks := snap.ChecksMark()
		over, next := c.due(snap, time.Now())
		err := applyAll(ctx, c.applier, over)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			c.log.Warn("cannot end the sessions of dead nodes, trying again", "error", err)
		}
		if failing = err != nil; failing {
			next = time.Now().Add(retryInterval)
		}
		if wait.Sleep(ctx, graceMinInterval) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-sessions.Changed:
		case <-checks.Changed:
		case <-time.After(time.Until(next)):
		}
	}
}

// due tracks since when nodes with sessions have been dead. It returns the commands that end sessions after their grace
// period, and when to check again if nothing changes.
func (c *graceClock) due(snap *state.Snapshot, now time.Time) (over []command.Command, next time.Time) {
	next = now.Add(time.Hour)
	died, grace := map[string]time.Time{}, c.grace()
	sessions, _ := snap.Sessions()
	for _, s := range sessions {
		if !s.Needs(catalog.SerfHealth) || !agentDead(snap, s.Node) {
			continue
		}
		node := catalog.Fold(s.Node)
		since, known := c.died[node]
		if !known {
			since = now
		}
		died[node] = since
		if end := since.Add(grace); now.Before(end) {
			next = earlier(next, end)
		} else {
			over = append(over, &command.DestroySession{ID: s.ID})
		}
	}
	c.died = died
	return over, next
}

// agentDead reports whether a node's agent is dead. An agent that is back but has not reported its services is alive.
func agentDead(snap *state.Snapshot, node string) bool {
	health := snap.Check(node, catalog.SerfHealth)
	return health != nil && health.Status == catalog.Critical && health.Output != unsyncedCheck(node).Output
}
