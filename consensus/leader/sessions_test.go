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
	"muster/catalog/health"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/state"
	"muster/contrib/testkit/testsize"
)

// clockRig is a state with the session clocks running, in virtual time.
type clockRig struct {
	silentSince time.Time       // what the monitor reports for every node; set it before elect
	ownDelay    *owndelay.Meter // set it before elect
	*testing.T
	raft *fakeLog
	stop func() // ends the current term
	now  *SessionClock
}

// The time in which a silent node's instances kept it in the answers counts towards the grace of its sessions.
func TestGraceCountsFromSilence(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.stop()
		r.silentSince = time.Now().Add(-3 * time.Second)
		r.elect()
		r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{health.NodeCheck("n1", health.Alive)}})
		r.do(&command.CreateSession{Session: catalog.Session{ID: "s", Node: "n1", Behavior: catalog.ReleaseKeys, NodeChecks: []string{catalog.SerfHealth}}})
		r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{health.NodeCheck("n1", health.Dead)}})
		if took := r.endsIn("s", time.Minute); took != nodeGrace-3*time.Second {
			r.Errorf("the session ended after %v", took)
		}
	})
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
	c.OwnDelay = r.ownDelay
	done := make(chan struct{})
	delays := &delayClock{applier: r.raft, snapshot: r.raft.state.Snapshot, log: c.log}
	grace := &graceClock{applier: r.raft, snapshot: r.raft.state.Snapshot, log: c.log, grace: func() time.Duration { return nodeGrace }}
	grace.silentSince = func(string) time.Time { return r.silentSince }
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
	if testing.Short() {
		t.Skip("polls through long spans of virtual time")
	}
	t.Parallel()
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

// However a session ends, its keys are released or deleted as it asked. Nobody acquires one during the lock delay, and
// the next holder of a remaining key gets a higher lock index.
func TestEveryEndOfASession(t *testing.T) {
	if testing.Short() {
		t.Skip("polls through long spans of virtual time")
	}
	t.Parallel()
	const ttl, delay = 10 * time.Second, 15 * time.Second
	check := func(id string, status catalog.Status) *command.Register {
		return &command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: id, Name: id, Status: status}}}
	}
	for name, end := range map[string]struct {
		by       command.Command // nil means that the TTL expires
		from, to time.Duration   // when it ends, after the command or the last renewal
	}{
		"time":           {nil, 2 * ttl, 2*ttl + time.Second},
		"destroyed":      {&command.DestroySession{ID: "a"}, 0, 0},
		"node failed":    {check(catalog.SerfHealth, catalog.Critical), nodeGrace, nodeGrace + time.Second},
		"check failed":   {check("disk", catalog.Critical), 0, 0},
		"check deleted":  {&command.Deregister{Node: "n1", CheckID: "disk"}, 0, 0},
		"node deleted":   {&command.Deregister{Node: "n1"}, 0, 0},
		"of those, none": {check("other", catalog.Critical), 2 * ttl, 2*ttl + time.Second},
	} {
		for _, behavior := range []catalog.Behavior{catalog.ReleaseKeys, catalog.DeleteKeys} {
			for _, delay := range []time.Duration{0, delay} {
				t.Run(fmt.Sprintf("%s, %s, delay %v", name, behavior, delay), func(t *testing.T) {
					inTerm(t, func(r *clockRig) {
						r.do(&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}})
						r.do(check(catalog.SerfHealth, catalog.Passing))
						r.do(check("disk", catalog.Warning))
						r.do(&command.CreateSession{Session: catalog.Session{
							ID: "a", Node: "n1", NodeChecks: []string{catalog.SerfHealth, "disk"}, Behavior: behavior, TTL: ttl, LockDelay: delay,
						}})
						r.do(&command.CreateSession{Session: catalog.Session{ID: "b", Node: "n2", Behavior: catalog.ReleaseKeys}})
						if !r.lock("a") {
							r.Fatal("not acquired")
						}
						time.Sleep(ttl - time.Second)
						if err := r.now.Renew("a"); err != nil || r.lock("b") {
							r.Fatalf("renewed: %v; or its lock was taken", err)
						}
						if end.by != nil {
							r.do(end.by)
						}
						r.between("the session", r.endsIn("a", 3*ttl), end.from, end.to)
						r.checkAfterEnd(behavior, delay)
					})
				})
			}
		}
	}
}

// checkAfterEnd checks the key "k" that session a held, and lets session b lock it.
func (r *clockRig) checkAfterEnd(behavior catalog.Behavior, delay time.Duration) {
	r.Helper()
	p, _ := r.raft.state.Snapshot().Pair("k")
	if gone := p == nil; gone != (behavior == catalog.DeleteKeys) || !gone && (p.Session != "" || p.LockIndex != 1) {
		r.Errorf("the key is %+v", p)
	}
	start, index := time.Now(), map[catalog.Behavior]uint64{catalog.ReleaseKeys: 2, catalog.DeleteKeys: 1}[behavior]
	for !r.lock("b") && time.Since(start) < time.Hour {
		time.Sleep(time.Millisecond)
	}
	r.between("the next holder", time.Since(start), delay-100*time.Millisecond, delay+delayError) // the end was polled every 100 ms
	if p, _ := r.raft.state.Snapshot().Pair("k"); p.Session != "b" || p.LockIndex != index {
		r.Errorf("the next holder has %+v, want lock index %d", p, index)
	}
}

// Releasing a lock starts no delay.
func TestReleaseHasNoDelay(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.open("a", 10*time.Second, 15*time.Second)
		r.open("b", 0, 0)
		if !r.lock("a") || !r.do(&command.SetKey{Key: []byte("k"), Release: "a"}) || !r.lock("b") {
			r.Error("not handed over")
		}
		r.endsIn("a", time.Minute)
		if p, _ := r.raft.state.Snapshot().Pair("k"); p.Session != "b" || p.LockIndex != 2 {
			r.Errorf("the end of who held it before took the lock: %+v", p)
		}
	})
}

// Setting the wall clock neither ends nor extends sessions. This runs in real time, because a bubble has no monotonic
// clock.
func TestCountdownsAreMonotonic(t *testing.T) {
	raft := &fakeLog{state: state.New()}
	for _, c := range []command.Command{
		&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}},
		&command.CreateSession{Session: catalog.Session{ID: "a", Node: "n1", Behavior: catalog.ReleaseKeys, TTL: 10 * time.Second}},
		&command.CreateSession{Session: catalog.Session{ID: "b", Node: "n1", Behavior: catalog.ReleaseKeys, TTL: 10 * time.Second}},
	} {
		if _, err := raft.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	clock := &SessionClock{applier: raft, snapshot: raft.state.Snapshot, log: slog.New(slog.DiscardHandler)}
	clock.begin()
	clock.due(raft.state.Snapshot(), time.Now())
	if err := clock.Renew("a"); err != nil {
		t.Fatal(err)
	}
	for what, d := range map[string]*countdown{"renewed": clock.sessions["a"], "new": clock.sessions["b"]} {
		if d == nil || d.due == d.due.Round(0) { // Round(0) strips the monotonic reading
			t.Errorf("%s: %+v", what, d)
		}
	}
}

// A node keeps its lock if its agent is back within the grace period.
func TestSessionsOutliveTheirAgent(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []*catalog.Check // serfHealth results, 3 s apart
		ends  time.Duration    // after the last step; 0: never
	}{
		"dead":                          {[]*catalog.Check{health.NodeCheck("n1", health.Dead)}, nodeGrace},
		"back in time":                  {[]*catalog.Check{health.NodeCheck("n1", health.Dead), health.NodeCheck("n1", health.Alive)}, 0},
		"back, services not known yet":  {[]*catalog.Check{health.NodeCheck("n1", health.Dead), health.NodeCheck("n1", health.Unsynced)}, 0},
		"back and dead again":           {[]*catalog.Check{health.NodeCheck("n1", health.Dead), health.NodeCheck("n1", health.Alive), health.NodeCheck("n1", health.Dead)}, nodeGrace},
		"said to be dead by two checks": {[]*catalog.Check{health.NodeCheck("n1", health.Dead), {ID: catalog.SerfHealth, Status: catalog.Critical, Output: "unplugged"}}, nodeGrace - 3*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inTerm(t, func(r *clockRig) {
				r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{health.NodeCheck("n1", health.Alive)}})
				r.do(&command.CreateSession{Session: catalog.Session{ID: "a", Node: "n1", NodeChecks: []string{catalog.SerfHealth}, Behavior: catalog.ReleaseKeys}})
				r.open("unchecked", 0, 0)
				for i, health := range tc.steps {
					if i > 0 {
						time.Sleep(3 * time.Second)
					}
					r.do(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{health}})
				}
				took := r.endsIn("a", time.Minute)
				if tc.ends == 0 && !r.lives("a") {
					r.Errorf("ended after %v", took)
				} else if tc.ends > 0 {
					r.between("the end", took, tc.ends, tc.ends+time.Second)
				}
				if !r.lives("unchecked") {
					r.Error("a session that does not need the agent ended")
				}
			})
		})
	}
}

// delayError is how much longer than requested a lock delay may last.
const delayError = 3 * time.Millisecond

func TestLockDelaysAreExact(t *testing.T) {
	if testing.Short() {
		t.Skip("polls through long spans of virtual time")
	}
	t.Parallel()
	delays := []time.Duration{0, time.Millisecond, 40 * time.Millisecond, time.Second}
	if testsize.Full {
		delays = append(delays, 15*time.Second)
	}

	for name, end := range map[string]command.Command{
		"destroyed": &command.DestroySession{ID: "a"},
		"node gone": &command.Batch{Commands: []command.Command{
			&command.Deregister{Node: "n1"},
			&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}},
		}},
	} {
		for _, delay := range delays {
			for _, elections := range []int{0, 3} {
				t.Run(fmt.Sprintf("%s, %v, %d elections", name, delay, elections), func(t *testing.T) {
					inTerm(t, func(r *clockRig) {
						r.do(&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}})
						r.do(&command.CreateSession{Session: catalog.Session{ID: "next", Node: "n2", Behavior: catalog.ReleaseKeys}})
						r.open("a", 0, delay)
						if !r.lock("a") {
							r.Fatal("not acquired")
						}
						r.do(end)
						for range elections {
							time.Sleep(delay - delay/10)
							r.stop()
							r.elect()
						}
						start := time.Now()
						for !r.lock("next") && time.Since(start) < time.Hour {
							time.Sleep(100 * time.Microsecond)
						}
						longest := delay
						if delay > 0 {
							longest += delayError
						}
						r.between("the next holder", time.Since(start), delay, longest)
						if p, _ := r.raft.state.Snapshot().Pair("k"); p.LockIndex != 2 {
							r.Errorf("lock index %d", p.LockIndex)
						}
					})
				})
			}
		}
	}
}

// A client that asks for the lock when the delay is over gets it at once, although the end of the delay is not yet
// committed.
func TestSlowDisksDoNotLengthenDelays(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.raft.setLatency(80 * time.Millisecond)
		r.open("b", 0, 0)
		r.open("a", 0, time.Millisecond)
		if !r.lock("a") {
			r.Fatal("not acquired")
		}
		r.do(&command.DestroySession{ID: "a"})
		time.Sleep(time.Millisecond + delayError)
		if !r.lock("b") {
			r.Error("refused after the delay")
		}
	})
}

// The command that ends a delay is retried if it is lost.
func TestDelaysEndOnceTheLogIsBack(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.open("a", 0, 100*time.Millisecond)
		r.open("b", 0, 0)
		r.lock("a")
		r.do(&command.DestroySession{ID: "a"})
		r.raft.setDown(true)
		time.Sleep(time.Minute)
		r.raft.setDown(false)
		time.Sleep(delayRetry)
		if !r.lock("b") {
			r.Error("the delay never ended")
		}
	})
}

// Thousands of locks that are lost together need only a few log entries.
func TestManyDelaysEndTogether(t *testing.T) {
	const keys = 3 * maxBatch
	inTerm(t, func(r *clockRig) {
		r.open("a", 0, time.Second)
		for i := range keys {
			r.do(&command.SetKey{Key: fmt.Append(nil, i), Acquire: "a"})
		}
		before := r.raft.count()
		r.do(&command.DestroySession{ID: "a"})
		time.Sleep(time.Second + delayError)
		if left, _ := r.raft.state.Snapshot().Delays(); len(left) != 0 || r.raft.count()-before > 10 {
			r.Errorf("%d delays are left after %d writes", len(left), r.raft.count()-before)
		}
	})
}

// A session that does not use serfHealth outlives its agent, unless that has left a failure unconfirmed.
func TestGapOfADeadAgent(t *testing.T) {
	for status, want := range map[catalog.Status]int{catalog.Passing: 0, catalog.Critical: 1} {
		rows := state.New()
		for _, c := range []command.Command{
			&command.SetLevel{Level: catalog.Level},
			&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web"}, Checks: []*catalog.Check{
				health.NodeCheck("n1", health.Dead), {ID: "web", ServiceID: "web", Status: status, Condition: health.Unconfirmed},
			}},
			&command.CreateSession{Session: catalog.Session{ID: "11111111-1111-4111-8111-111111111111", Node: "n1", Behavior: "release", ServiceChecks: []string{"web"}}},
		} {
			if _, err := rows.Apply(rows.Applied()+1, c); err != nil {
				t.Fatal(err)
			}
		}
		clock := graceClock{grace: func() time.Duration { return 0 }, silentSince: func(string) time.Time { return time.Time{} }}
		if over, _ := clock.due(rows.Snapshot(), time.Now()); len(over) != want {
			t.Errorf("with a %s check, %d sessions end", status, len(over))
		}
	}
}

func TestARenewalThatWaitedForTheServerCounts(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		server := delaytest.Start(r.T)
		r.stop()
		r.ownDelay = server.Meter
		r.elect()
		r.open("renewed", 10*time.Second, 0)
		r.open("abandoned", 10*time.Second, 0)

		server.Stall(time.Minute)
		if err := r.now.Renew("renewed"); err != nil {
			r.Errorf("the renewal after the stall: %v", err)
		}

		r.between("the other session ends", r.endsIn("abandoned", time.Minute), time.Second/2, 2*time.Second)
	})
}
