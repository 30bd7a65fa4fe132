package leader

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// clockRig is a state with the session clocks running, in virtual time.
type clockRig struct {
	*testing.T
	raft *fakeLog
	stop func() // ends the current term
	now  *SessionClock
}

// nodeGrace is how long sessions outlive the agent of their node.
const nodeGrace = 5 * time.Second

// inTerm runs a test while the clocks run. The state has one node.
func inTerm(t *testing.T, test func(r *clockRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &clockRig{T: t, raft: &fakeLog{state: state.New()}}
		r.do(&command.SetLevel{Level: catalog.Level})
		r.do(&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}})
		r.elect()
		defer func() { r.stop() }()
		test(r)
	})
}

// elect starts a term on another server, which has only the state.
func (r *clockRig) elect() {
	ctx, cancel := context.WithCancel(context.Background())
	c := &SessionClock{applier: r.raft, snapshot: r.raft.state.Snapshot, log: slog.New(slog.DiscardHandler)}
	done := make(chan struct{})
	delays := &delayClock{applier: r.raft, snapshot: r.raft.state.Snapshot, log: c.log}
	grace := &graceClock{applier: r.raft, snapshot: r.raft.state.Snapshot, log: c.log, grace: func() time.Duration { return nodeGrace }}
	go func() {
		defer close(done)
		var clocks sync.WaitGroup
		clocks.Go(func() { c.run(ctx) })
		clocks.Go(func() { delays.run(ctx) })
		clocks.Go(func() { grace.run(ctx) })
		clocks.Wait()
	}()
	synctest.Wait()
	r.now, r.stop = c, func() { cancel(); <-done }
}

func (r *clockRig) do(c command.Command) bool {
	r.Helper()
	res, err := r.raft.Apply(context.Background(), c)
	if err != nil {
		r.Fatalf("%T: %v", c, err)
	}
	synctest.Wait()
	return res.OK
}

// open creates a session and waits until the clock has seen it.
func (r *clockRig) open(id string, ttl, delay time.Duration) {
	r.Helper()
	r.do(&command.CreateSession{Session: catalog.Session{ID: id, Node: "n1", Behavior: catalog.ReleaseKeys, TTL: ttl, LockDelay: delay}})
}

func (r *clockRig) lives(id string) bool {
	synctest.Wait()
	s, _ := r.raft.state.Snapshot().Session(id)
	return s != nil
}

// endsIn waits until a session has ended, at most for limit, and returns how long that took.
func (r *clockRig) endsIn(id string, limit time.Duration) time.Duration {
	start := time.Now()
	for r.lives(id) && time.Since(start) <= limit {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(start)
}

func (r *clockRig) lock(session string) bool {
	return r.do(&command.SetKey{Key: []byte("k"), Acquire: session})
}

func (r *clockRig) between(what string, got, from, to time.Duration) {
	r.Helper()
	if got < from || got > to {
		r.Errorf("%s: after %v, want %v to %v", what, got, from, to)
	}
}

// atTwice checks that a session ended after twice its TTL, and at most 1 s later.
func (r *clockRig) atTwice(what string, got, ttl time.Duration) {
	r.Helper()
	r.between(what, got, 2*ttl, 2*ttl+time.Second)
}

func TestSessionsEndAtTwiceTheirTTL(t *testing.T) {
	for _, ttl := range []time.Duration{10 * time.Second, 30 * time.Second, 24 * time.Hour} {
		inTerm(t, func(r *clockRig) {
			r.open("a", ttl, 0)
			r.open("for ever", 0, 0)
			r.atTwice(ttl.String(), r.endsIn("a", 3*ttl), ttl)
			if !r.lives("for ever") {
				r.Error("a session without TTL ended")
			}
		})
	}
}

func TestRenewedSessionsLive(t *testing.T) {
	const ttl = 10 * time.Second
	inTerm(t, func(r *clockRig) {
		r.open("a", ttl, 0)
		for range 50 {
			time.Sleep(2*ttl - time.Second)
			if err := r.now.Renew("a"); err != nil {
				r.Fatal(err)
			}
		}
		r.atTwice("the last renewal", r.endsIn("a", 3*ttl), ttl)
		if err := r.now.Renew("a"); catalog.CodeOf(err) != catalog.NotFound {
			r.Errorf("renewed when it had ended: %v", err)
		}
	})
}

func TestNewLeaderRestartsTTL(t *testing.T) {
	const ttl = 10 * time.Second
	inTerm(t, func(r *clockRig) {
		r.open("a", ttl, 0)
		for range 5 {
			time.Sleep(2*ttl - time.Second)
			r.stop()
			if err := r.now.Renew("a"); catalog.CodeOf(err) != catalog.Unavailable {
				r.Errorf("renewed on a follower: %v", err)
			}
			r.elect()
		}
		r.atTwice("the last election", r.endsIn("a", 3*ttl), ttl)
	})
}

// A renewal fails once the session's end is in flight, so that a renewed session never ends early.
func TestNoRenewalOnceTimeIsUp(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.open("a", 10*time.Second, 0)
		r.raft.setDown(true)
		time.Sleep(21 * time.Second)
		if !r.lives("a") {
			r.Fatal("it ended without a log")
		}
		if err := r.now.Renew("a"); catalog.CodeOf(err) != catalog.NotFound {
			r.Errorf("renewed while it was being ended: %v", err)
		}
		r.raft.setDown(false)
		r.between("the log is back", r.endsIn("a", time.Minute), 0, time.Second)
	})
}

func TestAnIdleClockWritesNothing(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.open("a", 0, 0)
		r.open("b", 24*time.Hour, 0)
		before := r.raft.count()
		time.Sleep(20 * time.Hour)
		if r.raft.count() != before {
			r.Errorf("%d writes", r.raft.count()-before)
		}
	})
}

func TestManySessionsEndTogether(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		for i := range 3 * maxBatch {
			r.open(fmt.Sprint(i), 10*time.Second, 0)
		}
		before := r.raft.count()
		time.Sleep(time.Minute)
		if left, _ := r.raft.state.Snapshot().Sessions(); len(left) != 0 || r.raft.count()-before > 30 {
			r.Errorf("%d sessions are left after %d writes", len(left), r.raft.count()-before)
		}
	})
}
