package leader

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// However a session ends, its keys are released or deleted as it asked. Nobody acquires one during the lock delay, and
// the next holder of a remaining key gets a higher lock index.
func TestEveryEndOfASession(t *testing.T) {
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
