package leader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// SessionClock ends sessions that are not renewed, while this server leads. A new leader does not know earlier
// renewals, so every session gets its full time again.
type SessionClock struct {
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
	for failing := false; ; {
		snap := c.snapshot()
		_, sessions := snap.Sessions()
		commands, next := c.due(snap, time.Now())
		err := applyAll(ctx, c.applier, commands)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			c.log.Warn("cannot end sessions that were not renewed, trying again", "error", err)
		}
		if failing = err != nil; failing {
			next = time.Now().Add(retryInterval)
		}
		if wait.Sleep(ctx, sessionMinInterval) != nil {
			return
		}
		if wait.SleepOrWake(ctx, time.Until(next), sessions.Changed) != nil {
			return
		}
	}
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

// applyAll commits commands that end sessions, in batches.
func applyAll(ctx context.Context, to applier, commands []command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	var errs []error
	for part := range slices.Chunk(commands, maxBatch) {
		res, err := to.Apply(ctx, &command.Batch{Commands: part})
		if err != nil {
			return fmt.Errorf("end sessions: %w", err)
		}
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
	}
	return errors.Join(errs...)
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
