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
	"muster/catalog/state"
)

// SessionClock ends the sessions that nobody renews, while this server leads. A new leader knows
// no earlier renewals, so every session gets its whole time again when the leader changes.
type SessionClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	mu       sync.Mutex
	leads    bool
	sessions map[string]*countdown // by session ID; sessions without a TTL have none
}

// NewSessionClock returns a clock that stands until this server leads.
func NewSessionClock(raft applier, snapshot func() *state.Snapshot, log *slog.Logger) *SessionClock {
	return &SessionClock{applier: raft, snapshot: snapshot, log: log}
}

// countdown is the time that a session has left.
type countdown struct {
	due    time.Time
	ending bool // the time is up and the command that ends the session is on its way
}

// lifeOf is how long a session lives after its last renewal. Consul uses twice the TTL too, and
// clients such as Patroni and libkv rely on it: they create sessions with half the TTL that they mean.
func lifeOf(ttl time.Duration) time.Duration { return 2 * ttl }

// lookPause is the shortest time between two looks at the state, so that one look covers many new sessions.
const lookPause = 50 * time.Millisecond

// run keeps the time during one term, until ctx ends.
func (c *SessionClock) run(ctx context.Context) {
	c.begin()
	defer c.end()
	for failing := false; ; {
		snap := c.snapshot()
		_, sessions := snap.Sessions()
		commands, next := c.look(snap, time.Now())
		err := applyAll(ctx, c.applier, commands)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			c.log.Warn("cannot end sessions that were not renewed, trying again", "error", err)
		}
		if failing = err != nil; failing {
			next = time.Now().Add(retryPause)
		}
		if !wait(ctx, time.After(lookPause)) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-sessions.Changed:
		case <-time.After(time.Until(next)):
		}
	}
}

// wait returns false when ctx ended first.
func wait(ctx context.Context, over <-chan time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case <-over:
		return true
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

// look starts a countdown for each new session and drops those of sessions that ended. It returns the
// commands that are due now, and when to look again if the state does not change before.
func (c *SessionClock) look(snap *state.Snapshot, now time.Time) (commands []command.Command, next time.Time) {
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
			d = &countdown{due: now.Add(lifeOf(s.TTL))}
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

// applyAll commits commands that end sessions, many to a log entry.
func applyAll(ctx context.Context, to applier, commands []command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	var errs []error
	for part := range slices.Chunk(commands, maxDeeds) {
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

// Renew implements httpapi.Sessions.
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
	c.sessions[id] = &countdown{due: time.Now().Add(lifeOf(s.TTL))}
	return nil
}
