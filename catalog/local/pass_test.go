package local

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

func TestPace(t *testing.T) {
	start := time.Unix(1000, 0)
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	for _, c := range []struct {
		name                    string
		wrote                   []int // milliseconds
		now                     int
		wantUrgent, wantRoutine int
	}{
		{"never wrote", nil, 0, 3, 3},
		{"wrote long ago", []int{0}, 500, 503, 503},
		{"just wrote", []int{0}, 1, 20, 20},
		{"company matters more", []int{0}, 18, 21, 21},
		{"a burst", []int{0, 20, 40, 60}, 61, 80, 400},
		{"a burst that is nearly over", []int{0, 20, 40, 300}, 399, 402, 402},
		{"turmoil", []int{0, 100, 200, 300, 400, 500, 600, 700, 800}, 801, 820, 900},
	} {
		var p pacer
		for _, ms := range c.wrote {
			p.record(at(ms))
		}
		if got := p.nextUrgent(at(c.now)); !got.Equal(at(c.wantUrgent)) {
			t.Errorf("%s: urgent changes are due at %v, want %d ms", c.name, got.Sub(start), c.wantUrgent)
		}
		if got := p.nextRoutine(at(c.now)); !got.Equal(at(c.wantRoutine)) {
			t.Errorf("%s: a routine change may go at %v, want %d ms", c.name, got.Sub(start), c.wantRoutine)
		}
	}
}

// flood registers a service with n checks that are passing and stable.
func (b *fixture) flood(t *testing.T, n int) (ids []string) {
	t.Helper()
	var defs []catalog.CheckDefinition
	for i := range n {
		defs = append(defs, ttl(fmt.Sprintf("c%03d", i)))
		ids = append(ids, defs[i].ID)
	}
	must(t, b.store.Register(svc("many", defs...), false))
	for _, id := range ids {
		must(t, b.store.Report(id, health.Result{Status: catalog.Passing, Seen: time.Now()}))
	}
	pause(soon + flapWindow)
	return ids
}

// A hundred checks flip per second, each once, for ten seconds.
func TestFlappingIsRateLimited(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		ids := b.flood(t, 100)
		before := b.applied()
		for s := range 10 {
			now := catalog.Critical
			if s%2 == 1 {
				now = catalog.Passing
			}
			for _, id := range ids {
				must(t, b.store.Report(id, health.Result{Status: now, Seen: time.Now()}))
				pause(10 * time.Millisecond)
			}
		}
		// The first failures are urgent; then there are ten entries a second.
		if n := b.applied() - before; n > 50+9*10+routineBurst {
			t.Errorf("%d entries of 1000 flips", n)
		}
		pause(soon)
		for _, id := range ids {
			b.want(t, id, catalog.Passing)
		}
	})
}

func TestStableCheckFailsUrgentlyAmidFlapping(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		ids := b.flood(t, 100)
		steady, ids := ids[0], ids[1:]
		for i := range 300 { // flapping from the third transition on
			must(t, b.store.Report(ids[i%10], health.Result{Status: []catalog.Status{catalog.Critical, catalog.Passing}[i/10%2], Seen: time.Now()}))
			pause(10 * time.Millisecond)
		}
		failed := time.Now()
		must(t, b.store.Report(steady, health.Result{Status: catalog.Critical, Seen: failed}))
		pause(urgentGap)
		b.want(t, steady, catalog.Critical)
	})
}

// slowApplier delays each command, and detects two commands in flight at once.
type slowApplier struct {
	Applier
	takes  time.Duration
	flying chan struct{} // semaphore of one
}

func (s *slowApplier) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	select {
	case s.flying <- struct{}{}:
	default:
		return command.Result{}, catalog.Errorf(catalog.Invalid, "two commands at once")
	}
	time.Sleep(s.takes)
	<-s.flying
	return s.Applier.Apply(ctx, c)
}

func withLatency(takes time.Duration) func(*Config, *SyncConfig, *fixture) {
	return func(_ *Config, sc *SyncConfig, _ *fixture) {
		sc.Applier = &slowApplier{sc.Applier, takes, make(chan struct{}, 1)}
	}
}

// wrote lists the check changes of each command, one line per command.
func (b *fixture) wrote(from int) (lines []string) {
	b.with(func() {
		for _, c := range b.log[from:] {
			line := ""
			if batch, ok := c.(*command.Batch); ok {
				for _, c := range batch.Commands {
					line += describe(step{command: c}) + " "
				}
			}
			lines = append(lines, line)
		}
	})
	return lines
}

func TestOneCommandAtATimeAndFailuresFirst(t *testing.T) {
	inBubble(t, withLatency(50*time.Millisecond), func(b *fixture) {
		b.flood(t, 5)
		before := b.applied()
		report := func(id string, s catalog.Status) {
			must(t, b.store.Report(id, health.Result{Status: s, Seen: time.Now()}))
		}
		report("c004", catalog.Critical)
		pause(flapWindow)
		report("c003", catalog.Critical)
		pause(10 * time.Millisecond) // the command is in flight
		report("c004", catalog.Passing)
		report("c001", catalog.Critical)
		report("c000", catalog.Warning)
		pause(soon)
		want := []string{"c004=critical ", "c003=critical ", "c000=warning c001=critical c004=passing "}
		if got := b.wrote(before); !slices.Equal(got, want) {
			t.Errorf("wrote %q, want %q", got, want)
		}
		if b.lines() != "" {
			t.Errorf("logged %s", b.lines())
		}
	})
}

// A check fails while registrations fill many entries.
func TestFailureOvertakesALongPass(t *testing.T) {
	const each = 50 * time.Millisecond
	inBubble(t, withLatency(each), func(b *fixture) {
		b.flood(t, 1)
		var many []catalog.ServiceDefinition
		for i := range 3000 {
			many = append(many, svc(fmt.Sprintf("s%04d", i)))
		}
		before := b.applied()
		load(t, b.store, many)
		pause(coalesceDelay + each/2)
		must(t, b.store.Report("c000", health.Result{Status: catalog.Critical, Seen: time.Now()}))
		pause(2 * each)
		b.want(t, "c000", catalog.Critical)
		if n := len(b.state.Snapshot().InstancesOn("n1")); n >= len(many) {
			t.Fatalf("all %d instances had arrived: the test proves nothing", n)
		}
		pause(time.Minute)
		if n := len(b.state.Snapshot().InstancesOn("n1")); n != len(many)+1 {
			t.Errorf("%d instances arrived, want %d", n, len(many)+1)
		}
		// The interruption caused no duplicate writes.
		sent := 0
		b.with(func() {
			for _, c := range b.log[before:] {
				if batch, ok := c.(*command.Batch); ok {
					sent += len(batch.Commands)
				}
			}
		})
		if sent != len(many)+1 {
			t.Errorf("%d commands for %d changes", sent, len(many)+1)
		}
	})
}

func TestAFailedCommandIsSentAgainFailuresFirst(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("lost=%t", lost), func(t *testing.T) {
			inBubble(t, nil, func(b *fixture) {
				b.flood(t, 3)
				must(t, b.store.Register(svc("a", ttl("a")), false), b.store.Report("c001", health.Result{Status: catalog.Critical, Seen: time.Now()}))
				pause(soon + flapWindow)
				down := catalog.Errorf(catalog.Unavailable, "no leader")
				b.with(func() {
					if lost {
						b.lost = down
					} else {
						b.before = func(command.Command) error { return down }
					}
				})
				must(t, b.store.Report("c001", health.Result{Status: catalog.Passing, Seen: time.Now()}), b.store.Report("c002", health.Result{Status: catalog.Critical, Seen: time.Now()}))
				pause(soon)
				must(t, b.store.Report("a", health.Result{Status: catalog.Passing, Seen: time.Now()}), b.store.Register(svc("0"), false))
				b.with(func() { b.before, b.lost = nil, nil })
				before := b.applied()
				pause(2 * maxPause)
				for id, s := range map[string]catalog.Status{"c000": catalog.Passing, "c001": catalog.Passing, "c002": catalog.Critical, "a": catalog.Passing} {
					b.want(t, id, s)
				}
				// The rows are unconfirmed, so they are registered in full.
				want := "+,c001,c002 +0 a=passing "
				if lost {
					want = "+0 a=passing " // the snapshot shows that the write arrived
				}
				if got := b.wrote(before); len(got) != 2 || got[0] != "" || got[1] != want { // the node precedes a new instance
					t.Errorf("wrote %q, want the node and %q", got, want)
				}
			})
		})
	}
}

func TestSyncStateIsReported(t *testing.T) {
	var reported []bool // guarded by the fixture
	down := func(command.Command) error { return catalog.Errorf(catalog.Unavailable, "no leader") }
	inBubble(t, func(_ *Config, sc *SyncConfig, b *fixture) {
		b.before = down
		sc.OnSyncState = func(is bool) { b.with(func() { reported = append(reported, is) }) }
	}, func(b *fixture) {
		expect := func(what string, want ...bool) {
			t.Helper()
			b.with(func() {
				if !slices.Equal(reported, want) {
					t.Errorf("%s: reported %v, want %v", what, reported, want)
				}
			})
		}
		pause(time.Minute)
		expect("nothing has ever got through")
		b.with(func() { b.before = nil })
		pause(2 * maxPause)
		expect("all is there", true)
		pause(10 * time.Minute)
		expect("once", true)

		must(t, b.store.Register(svc("a", ttl("c")), false))
		pause(soon)
		b.with(func() { b.before = down })
		must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		pause(outOfSyncAfter - maxPause)
		expect("an election is over soon", true)
		pause(3 * maxPause)
		expect("this is more than that", true, false)
		b.with(func() { b.before = nil })
		pause(2 * maxPause)
		expect("and over", true, false, true)
	})
}

// One row in the first of several batches is rejected permanently.
func TestOneRefusalDoesNotHoldUpTheRest(t *testing.T) {
	inLine := false // guarded by the fixture
	inBubble(t, func(_ *Config, sc *SyncConfig, b *fixture) {
		sc.OnSyncState = func(is bool) { b.with(func() { inLine = is }) }
		b.refuse = "a000"
	}, func(b *fixture) {
		for i := range 1000 { // about three batches
			must(t, b.store.Register(svc(fmt.Sprintf("a%03d", i)), false))
		}
		pause(soon)
		if n := len(b.state.Snapshot().InstancesOn("n1")); n != 999 {
			t.Errorf("%d instances arrived, want all but one", n)
		}
		b.with(func() {
			if !inLine {
				t.Error("not in sync, although the catalog answered every command")
			}
		})
	})
}

// The check is critical in the initial snapshot and in the new agent's store, but passing on the servers.
func TestFirstPassDistrustsSnapshot(t *testing.T) {
	var copied *state.Snapshot
	inBubble(t, func(c *Config, sc *SyncConfig, b *fixture) {
		lagging(&copied)(c, sc, b)
		row := &catalog.Check{ID: "c", Name: "Service 'web' check", Type: "ttl", ServiceID: "a", Status: catalog.Critical}
		i := &catalog.Instance{ID: "a", Name: "web", Port: 80, Weights: catalog.DefaultWeights}
		_, err := b.Apply(t.Context(), &command.Register{Node: self, Instance: i, Checks: []*catalog.Check{row}})
		must(t, err)
		copied = b.state.Snapshot()
		_, err = b.Apply(t.Context(), &command.SetStatus{Node: "n1", CheckID: "c", Status: catalog.Passing})
		must(t, err)
		// Register before the first pass, as config files do.
		c.Dir = t.TempDir()
		must(t, open(t, c.Dir).Register(svc("a", ttl("c")), false))
	}, func(b *fixture) {
		b.want(t, "c", catalog.Critical)
	})
}

// For a check with several observers, this node's result is one vote. The node is in sync whatever the aggregate is.
func TestResultWithSeveralObservers(t *testing.T) {
	check := catalog.CheckDefinition{ID: "c", TCP: "10.0.0.1:80", Interval: time.Second, Observers: 3}
	inBubble(t, nil, func(b *fixture) {
		b.addObserver(t, "n2")
		b.addObserver(t, "n3")
		b.addObserver(t, "n1")
		must(t, b.store.Register(svc("a", check), false), b.store.Report("c", health.Result{Status: catalog.Passing, Output: "mine", Seen: time.Now()}))
		pause(soon)
		b.want(t, "c", catalog.Critical) // this node is one of three
		b.see(t, "n2", catalog.Critical)
		b.see(t, "n3", catalog.Critical)
		pause(driftDelay)
		before := b.applied()
		pause(10 * time.Minute)
		if n := b.applied() - before; n != 0 {
			t.Errorf("%d commands although nothing is new", n)
		}
		b.want(t, "c", catalog.Critical)
		if got := b.state.Snapshot().Observation("n1", "c", "n1"); got == nil || got.Status != catalog.Passing || got.Output != "mine" {
			t.Errorf("recorded as %+v", got)
		}
		b.see(t, "n2", catalog.Passing)
		b.want(t, "c", catalog.Passing)
		must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Output: "mine again", Seen: time.Now()}))
		pause(soon)
		b.want(t, "c", catalog.Critical)

		// Someone retracts this node's result, which changes no other row.
		_, err := b.Apply(t.Context(), &command.Observe{Node: "n1", CheckID: "c", Observer: "n1", Retract: true})
		must(t, err, b.store.Register(svc("other"), false))
		pause(soon)
		if got := b.state.Snapshot().Observation("n1", "c", "n1"); got == nil || got.Output != "mine again" {
			t.Errorf("restored as %+v", got)
		}

		// The other observers leave, and this node decides again.
		b.Apply(t.Context(), &command.Deregister{Node: "n2"})
		b.Apply(t.Context(), &command.Deregister{Node: "n3"})
		must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		pause(soon)
		b.want(t, "c", catalog.Passing)
		if strays := b.state.Snapshot().ObservationsBy("n2"); len(strays) != 0 {
			t.Errorf("observations of a removed node remain: %v", strays)
		}
	})
}

// An edit keeps the aggregate status, whatever this node's result and the initial status are.
func TestEditKeepsTheStatusOfObservers(t *testing.T) {
	for name, tc := range map[string]struct {
		observers              int // before the edit
		initial, own, majority catalog.Status
	}{
		"healthy":             {3, "", catalog.Passing, catalog.Passing},
		"failed":              {3, catalog.Passing, catalog.Critical, catalog.Critical},
		"this node dissents":  {3, "", catalog.Critical, catalog.Passing},
		"observers are added": {0, "", catalog.Passing, catalog.Passing},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *fixture) {
				row := func() *catalog.Check { return b.state.Snapshot().Check("n1", "c") }
				for _, node := range []string{"n1", "n2", "n3"} {
					b.addObserver(t, node)
				}
				check := catalog.CheckDefinition{ID: "c", TCP: "10.0.0.1:80", Interval: time.Second, Observers: tc.observers, Status: tc.initial}
				must(t, b.store.Register(svc("a", check), false), b.store.Report("c", health.Result{Status: tc.own, Seen: time.Now()}))
				pause(driftDelay)
				if tc.observers > 0 {
					b.see(t, "n2", tc.majority)
					b.see(t, "n3", tc.majority)
				}

				check.Observers = 3
				for _, check.Timeout = range []time.Duration{time.Second, 2 * time.Second} {
					must(t, b.store.Register(svc("a", check), false))
					pause(driftDelay)
					b.want(t, "c", tc.majority)
					if got := row().Definition.Timeout; got != check.Timeout {
						t.Errorf("observers get timeout %v, want %v", got, check.Timeout)
					}
				}

				defined := row().DefinedIndex
				check.Notes = "edited"
				must(t, b.store.Register(svc("a", check), false))
				pause(driftDelay)
				if got := row(); got.Notes != check.Notes || got.DefinedIndex != defined {
					t.Errorf("after new notes the check is %+v, want it still defined at %d", got, defined)
				}
				before := b.applied()
				pause(10 * time.Minute)
				if n := b.applied() - before; n != 0 {
					t.Errorf("%d commands although nothing is new", n)
				}
				b.see(t, "n2", catalog.Warning)
				b.see(t, "n3", catalog.Warning)
				b.want(t, "c", catalog.Warning)
			})
		})
	}
}

// addObserver registers a node whose agent is alive and observes.
func (b *fixture) addObserver(t *testing.T, node string) {
	b.Apply(t.Context(), &command.Register{
		Node:   catalog.Node{Name: node, Address: "10.0.0.2", Meta: map[string]string{catalog.MetaObserves: "9"}},
		Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}},
	})
}

// see records an observer's result for check c.
func (b *fixture) see(t *testing.T, observer string, s catalog.Status) {
	t.Helper()
	defined := b.state.Snapshot().Check("n1", "c").DefinedIndex
	res, err := b.Apply(t.Context(), &command.Observe{Node: "n1", CheckID: "c", Observer: observer, Defined: defined, Status: s})
	if err != nil || !res.OK {
		t.Errorf("the result of %s is refused: %v", observer, err)
	}
}
