package leader

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/state"
)

// SessionClock ends sessions that are not renewed, while this server leads. A new leader does not know earlier
// renewals, so every session gets its full time again.
type SessionClock struct {
	// OwnDelay lets renewals that have waited for this server count. It may be nil. Set it before the first term.
	OwnDelay *owndelay.Meter

	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	mu       sync.Mutex
	leads    bool
	sessions map[string]*countdown // by session ID; sessions without a TTL have none
}

// NewSessionClock returns a clock that is idle until this server leads.
func NewSessionClock(raft applier, snapshot func() *state.Snapshot, log *slog.Logger) *SessionClock {
	return &SessionClock{applier: raft, snapshot: snapshot, log: log}
}

// countdown is a session's deadline.
type countdown struct {
	due    time.Time
	ending bool // it has expired, and the command that ends it is in flight
}

// sessionLifetime is how long a session lives after its last renewal. Consul also uses twice the TTL, and clients such
// as Patroni and libkv rely on that: they ask for half the TTL that they need.
func sessionLifetime(ttl time.Duration) time.Duration { return 2 * ttl }

// sessionMinInterval is the minimum time between two passes, so that one pass covers many new sessions.
const sessionMinInterval = 50 * time.Millisecond

// run works for one term, until ctx ends.
func (c *SessionClock) run(ctx context.Context) {
	c.begin()
	defer c.end()

	runner{log: c.log, failure: "cannot end sessions that were not renewed, trying again"}.run(ctx, c.pass)
}

func (c *SessionClock) pass(ctx context.Context) outcome {
	if err := c.OwnDelay.CatchUp(ctx); err != nil {
		return outcome{err: err}
	}

	snap := c.snapshot()
	_, sessions := snap.Sessions()
	commands, next := c.due(snap, time.Now())

	err := applyAll(ctx, c.applier, commands)
	return outcome{err: err, next: next, changes: []<-chan struct{}{sessions.Changed}, gap: sessionMinInterval}
}

func (c *SessionClock) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leads, c.sessions = true, map[string]*countdown{}
}

func (c *SessionClock) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leads, c.sessions = false, nil
}

// due starts countdowns for new sessions and drops those of ended ones. It returns the commands that are due, and when
// to check again if nothing changes.
func (c *SessionClock) due(snap *state.Snapshot, now time.Time) (commands []command.Command, next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next = now.Add(time.Hour)
	running := make(map[string]*countdown, len(c.sessions))
	sessions, _ := snap.Sessions()
	for _, s := range sessions {
		if s.TTL == 0 {
			continue
		}
		d := c.sessions[s.ID]
		if d == nil {
			d = &countdown{due: now.Add(sessionLifetime(s.TTL))}
		}
		running[s.ID] = d
		if d.ending = d.ending || !now.Before(d.due); d.ending {
			commands = append(commands, &command.DestroySession{ID: s.ID})
		} else {
			next = earlier(next, d.due)
		}
	}
	c.sessions = running
	return commands, next
}

// Renew restarts a session's countdown. It fails if this server does not lead, or the session has expired.
func (c *SessionClock) Renew(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.leads {
		return catalog.Errorf(catalog.Unavailable, "this server does not track the time of sessions yet; try again")
	}
	s, _ := c.snapshot().Session(id)
	if s == nil {
		return catalog.Errorf(catalog.NotFound, "there is no session with id %.80q", id)
	}
	if s.TTL == 0 {
		return nil
	}
	if d := c.sessions[id]; d != nil && d.ending {
		return catalog.Errorf(catalog.NotFound, "the session with id %.80q has expired", id)
	}
	c.sessions[id] = &countdown{due: time.Now().Add(sessionLifetime(s.TTL))}
	return nil
}

// graceClock ends the sessions of nodes whose agent is dead, while this server leads. Locks wait for the grace period,
// so that an agent can restart without losing them. A new leader does not know when an agent died, and starts the period
// again.
type graceClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	grace    func() time.Duration // session_node_grace
	// silentSince returns when the period of a failed node began, or zero if that is unknown.
	silentSince func(node string) time.Time
	log         *slog.Logger

	died map[string]time.Time // by folded node name
}

// graceMinInterval is the minimum time between two passes, because any change of a check wakes this clock.
const graceMinInterval = 200 * time.Millisecond

// run ends sessions during one term, until ctx ends.
func (c *graceClock) run(ctx context.Context) {
	runner{log: c.log, failure: "cannot end the sessions of dead nodes, trying again"}.run(ctx, c.pass)
}

func (c *graceClock) pass(ctx context.Context) outcome {
	snap := c.snapshot()
	_, sessions := snap.Sessions()
	changes := []<-chan struct{}{sessions.Changed, snap.ChecksIndex().Changed}
	over, next := c.due(snap, time.Now())

	err := applyAll(ctx, c.applier, over)
	return outcome{err: err, next: next, changes: changes, gap: graceMinInterval}
}

// due tracks since when nodes with sessions have been dead. It returns the commands that end sessions after their grace
// period, and when to check again if nothing changes.
func (c *graceClock) due(snap *state.Snapshot, now time.Time) (over []command.Command, next time.Time) {
	next = now.Add(time.Hour)
	died, grace := map[string]time.Time{}, c.grace()
	sessions, _ := snap.Sessions()
	for _, s := range sessions {
		if snap.NodeCondition(s.Node) != health.Dead || !needsCriticalCheck(snap, s) {
			continue
		}
		node := catalog.Fold(s.Node)
		since, known := c.died[node]
		if !known {
			since = cmp.Or(c.silentSince(s.Node), now)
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

// needsCriticalCheck reports whether a session uses a critical check. That is serfHealth, or a failure that a dead agent
// cannot confirm. Any other has ended the session already.
func needsCriticalCheck(snap *state.Snapshot, s *catalog.Session) bool {
	return slices.ContainsFunc(slices.Concat(s.NodeChecks, s.ServiceChecks), func(id string) bool {
		c := snap.Check(s.Node, id)
		return c != nil && c.Status == catalog.Critical
	})
}

// delayClock ends lock delays while this server leads.
//
// It appends the command that ends a delay at the moment the delay is over, and does not wait for the commit. A later
// attempt to acquire the key follows that command in the log and succeeds, however slow the disks are. So delays are
// exact without a clock in the replicated state. A new leader does not know when a delay began, and starts it again.
type delayClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	ends    map[string]delayEnd // by key
	sending sync.WaitGroup
	failing atomic.Bool // only the first of consecutive failures is logged
}

// delayRetry is when the command is sent again if the delay still exists.
const delayRetry = time.Second

// delayEnd is when a delay is over.
type delayEnd struct {
	index uint64 // identifies the delay, because a key may get a new one
	due   time.Time
}

// run ends delays during one term, until ctx ends.
func (c *delayClock) run(ctx context.Context) {
	defer c.sending.Wait()

	runner{}.run(ctx, c.pass)
}

// pass never fails, because it does not wait for its commits.
func (c *delayClock) pass(ctx context.Context) outcome {
	began := time.Now()
	snap := c.snapshot()
	_, changed := snap.Delays()
	over, next := c.due(snap, began)

	for part := range slices.Chunk(over, maxBatch) {
		c.sending.Go(func() { c.end(ctx, part) })
	}

	// Thousands of locks may be lost one by one. This gap limits the duty to half a core.
	return outcome{next: next, changes: []<-chan struct{}{changed}, gap: time.Since(began)}
}

// due starts timers for new delays and drops those of ended ones. It returns the delays that are over, and when to check
// again if nothing changes.
func (c *delayClock) due(snap *state.Snapshot, now time.Time) (over []command.DelayRef, next time.Time) {
	next = now.Add(time.Hour)
	delays, _ := snap.Delays()
	running := make(map[string]delayEnd, len(delays))

	for _, d := range delays {
		end, known := c.ends[d.Key]
		if !known || end.index != d.Index {
			end = delayEnd{d.Index, now.Add(d.Delay)}
		}

		if !now.Before(end.due) {
			over = append(over, command.DelayRef{Key: []byte(d.Key), Index: d.Index})
			end.due = now.Add(delayRetry)
		}
		running[d.Key] = end
		next = earlier(next, end.due)
	}

	c.ends = running
	return over, next
}

// end commits the end of delays.
func (c *delayClock) end(ctx context.Context, delays []command.DelayRef) {
	_, err := applyOne(ctx, c.applier, &command.EndDelays{Delays: delays})
	if failed := err != nil && ctx.Err() == nil; !c.failing.Swap(failed) && failed {
		c.log.Warn("cannot end lock delays, trying again", "error", err)
	}
}
