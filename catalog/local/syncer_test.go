package local

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

// fixture is a store, a catalog and a running syncer inside a synctest bubble.
type fixture struct {
	*replica
	store    *Store
	syncer   *Syncer
	logged   bytes.Buffer
	observed []time.Duration
	stop     func()
}

// Write collects the syncer's log.
func (b *fixture) Write(p []byte) (n int, err error) {
	b.with(func() { n, err = b.logged.Write(p) })
	return n, err
}

func (b *fixture) lines() (text string) {
	b.with(func() { text = b.logged.String() })
	return text
}

func inBubble(t *testing.T, tune func(*Config, *SyncConfig, *fixture), f func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &fixture{replica: newReplica()}
		cfg := Config{Node: func() catalog.Node { return self }}
		sc := SyncConfig{Applier: b.replica, Snapshot: b.state.Snapshot,
			Logger:  slog.New(slog.NewTextHandler(b, nil)),
			Observe: func(d time.Duration) { b.with(func() { b.observed = append(b.observed, d) }) }}
		if tune != nil {
			tune(&cfg, &sc, b)
		}
		var err error
		b.store, err = New(cfg)
		must(t, err)
		sc.Store = b.store
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		b.syncer = NewSyncer(sc)
		go func() { defer close(done); b.syncer.Run(ctx) }()
		b.stop = func() { cancel(); <-done }
		defer b.stop()
		synctest.Wait()
		f(b)
	})
}

// pause advances virtual time and waits until all goroutines block.
func pause(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// soon is long enough for any change to be synced and for pacing to reset.
const soon = routinePeriod

// status returns a check's status in the catalog, or "" if it is missing.
func (b *fixture) status(id string) catalog.Status {
	if c := b.state.Snapshot().Check("n1", id); c != nil {
		return c.Status
	}
	return ""
}

func (b *fixture) want(t *testing.T, id string, s catalog.Status) {
	t.Helper()
	if got := b.status(id); got != s {
		t.Errorf("the catalog has %s %q, want %q", id, got, s)
	}
}

func TestChangesArriveAtOnce(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		if n := b.state.Snapshot().Node("n1"); n == nil || n.ID != self.ID || n.Address != self.Address {
			t.Errorf("node %+v", n)
		}
		must(t, b.store.Register(svc("a", ttl("c")), false))
		pause(soon)
		b.want(t, "c", catalog.Critical)
		must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Output: "ok", Seen: time.Now()}))
		pause(soon)
		b.want(t, "c", catalog.Passing)
		must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Output: "no", Seen: time.Now()}))
		pause(soon)
		b.want(t, "c", catalog.Critical)
		b.with(func() {
			if len(b.observed) != 1 || b.observed[0] != coalesceDelay {
				t.Errorf("seen to applied: %v", b.observed)
			}
		})
		must(t, b.store.Deregister("a"))
		pause(soon)
		if b.state.Snapshot().HasService("web") {
			t.Error("the instance is still there")
		}
	})
}

func TestManyChangesAreFewCommands(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		var checks []catalog.CheckDefinition
		for i := range 200 {
			checks = append(checks, ttl(strings.Repeat("x", i+1)))
		}
		must(t, b.store.Register(svc("a", checks...), false))
		pause(soon)
		before := b.applied()
		for _, c := range checks {
			must(t, b.store.Report(c.ID, health.Result{Status: catalog.Passing, Seen: time.Now()}))
		}
		pause(soon)
		if n := b.applied() - before; n != 1 {
			t.Errorf("%d commands", n)
		}
	})
}

func TestOutputsWait(t *testing.T) {
	for _, every := range []time.Duration{0, 5 * time.Minute} {
		t.Run(every.String(), func(t *testing.T) {
			inBubble(t, func(c *Config, _ *SyncConfig, _ *fixture) { c.UpdateInterval = every }, func(b *fixture) {
				must(t, b.store.Register(svc("a", ttl("c")), false), b.store.Report("c", health.Result{Status: catalog.Passing, Output: "0", Seen: time.Now()}))
				pause(soon)
				pushed := 0
				for i := range 20 * 60 {
					must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Output: strings.Repeat("x", i+1), Seen: time.Now()}))
					before := b.applied()
					pause(time.Second)
					pushed += b.applied() - before
				}
				// Over twenty minutes: one write per second, or one per five minutes.
				if want := map[time.Duration][2]int{0: {1199, 1200}, 5 * time.Minute: {3, 4}}[every]; pushed < want[0] || pushed > want[1] {
					t.Errorf("%d outputs sent, want %v", pushed, want)
				}
			})
		})
	}
}

func TestANewOutputArrivesWithinTheInterval(t *testing.T) {
	for _, row := range []struct {
		name     string
		interval time.Duration
		quiet    time.Duration // before each new output
		failures int           // of the writes that follow it
	}{
		{name: "every second", interval: time.Second},
		{name: "every ten seconds", interval: 10 * time.Second},
		{name: "after a quiet time", interval: 10 * time.Second, quiet: 17 * time.Second},
		{name: "the default", interval: 5 * time.Minute, quiet: 7 * time.Second},
		{name: "a failed write costs no second interval", interval: 10 * time.Second, failures: 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			inBubble(t, func(c *Config, _ *SyncConfig, _ *fixture) { c.UpdateInterval = row.interval }, func(b *fixture) {
				must(t, b.store.Register(svc("a", ttl("c")), false))
				b.report(t, "c", catalog.Passing)

				for _, output := range []string{"one", "two", "three", "four"} {
					pause(row.quiet)
					b.failWrites(row.failures)
					must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Output: output, Seen: time.Now()}))

					pause(row.interval + 2*time.Second)
					if got := b.state.Snapshot().Check("n1", "c").Output; got != output {
						t.Fatalf("the catalog has the output %q, want %q", got, output)
					}
				}
			})
		})
	}
}

// failWrites lets the next writes fail.
func (b *fixture) failWrites(count int) {
	b.with(func() {
		b.before = func(command.Command) error {
			if count == 0 {
				return nil
			}
			count--
			return errors.New("no leader")
		}
	})
}

func TestTheSameOutputStartsNoPass(t *testing.T) {
	var passes atomic.Int32
	countPasses := func(c *Config, sc *SyncConfig, _ *fixture) {
		c.UpdateInterval = time.Second
		sc.CheckOwner = func(context.Context) error {
			passes.Add(1)
			return nil
		}
	}

	inBubble(t, countPasses, func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false))
		b.report(t, "c", catalog.Passing)
		pause(5 * time.Second)

		passes.Store(0)
		for range 30 {
			b.report(t, "c", catalog.Passing)
			pause(time.Second)
		}
		if n := passes.Load(); n > 0 {
			t.Errorf("%d passes, while nothing has changed", n)
		}
	})
}

func TestDriftIsRepaired(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false))
		pause(soon)
		ctx := t.Context()
		_, err := b.Apply(ctx, &command.Deregister{Node: "n1"})
		must(t, err)
		// The syncer removes unknown rows, except those that the leader owns on a server's node.
		_, err = b.Apply(ctx, &command.Register{Node: self,
			Instance: &catalog.Instance{ID: "consul", Name: "consul"},
			Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing},
				{ID: "leaders", ServiceID: "consul", Status: catalog.Passing}, {ID: "stray", Status: catalog.Passing}}})
		must(t, err)
		_, err = b.Apply(ctx, &command.Register{Node: self, Instance: &catalog.Instance{ID: "stray", Name: "stray"}})
		must(t, err)
		pause(3 * driftDelay) // long before the next periodic pass
		snap := b.state.Snapshot()
		if snap.Instance("n1", "a") == nil || snap.Instance("n1", "stray") != nil || snap.Instance("n1", "consul") == nil {
			t.Errorf("instances %+v", snap.InstancesOn("n1"))
		}
		b.want(t, "c", catalog.Critical)
		b.want(t, catalog.SerfHealth, catalog.Passing)
		b.want(t, "leaders", catalog.Passing)
		b.want(t, "stray", "")
	})
}

func TestResultForVanishedRow(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false), b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		pause(soon)
		// The row is removed between the comparison and the status update.
		b.with(func() {
			b.before = func(command.Command) error {
				b.before = nil
				b.index++
				_, err := b.state.Apply(b.index, &command.Deregister{Node: "n1", ServiceID: "a"})
				return err
			}
		})
		must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Seen: time.Now()}))
		pause(time.Second)
		b.want(t, "c", catalog.Critical)
	})
}

func TestFailuresAreRetriedQuietly(t *testing.T) {
	down := catalog.Errorf(catalog.Unavailable, "no leader")
	tries := 0 // guarded by the fixture
	inBubble(t, func(_ *Config, _ *SyncConfig, b *fixture) {
		b.before = func(command.Command) error { tries++; return down }
	}, func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false))
		for range 600 { // changes do not shorten the backoff
			must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}), b.store.Report("c", health.Result{Status: catalog.Critical, Seen: time.Now()}))
			pause(100 * time.Millisecond)
		}
		b.with(func() {
			if tries < 40 || tries > 100 {
				t.Errorf("%d tries in a minute", tries)
			}
		})
		if n := strings.Count(b.lines(), "\n"); n != 1 {
			t.Errorf("%d lines logged:\n%s", n, b.lines())
		}
		b.with(func() { b.before = nil })
		pause(2 * maxPause)
		b.want(t, "c", catalog.Critical)
		if n := strings.Count(b.lines(), "\n"); n != 2 {
			t.Errorf("%d lines logged:\n%s", n, b.lines())
		}
	})
}

func TestNodeNameOfAnother(t *testing.T) {
	other := self
	other.ID = "6a5b7c1e-0000-4000-8000-000000000002"
	inBubble(t, func(_ *Config, _ *SyncConfig, b *fixture) {
		_, err := b.Apply(t.Context(), &command.Register{Node: other, Instance: &catalog.Instance{ID: "theirs", Name: "theirs"}})
		must(t, err)
	}, func(b *fixture) {
		must(t, b.store.Register(svc("a"), false))
		pause(time.Minute)
		snap := b.state.Snapshot()
		if snap.Instance("n1", "theirs") == nil || snap.Instance("n1", "a") != nil {
			t.Errorf("instances on the other's node: %+v", snap.InstancesOn("n1"))
		}
		if !strings.Contains(b.lines(), other.ID) {
			t.Errorf("logged %q", b.lines())
		}
	})
}

func TestCaseOfTheNodeNameIsNoDifference(t *testing.T) {
	spelled := self
	spelled.Name = "N1"
	inBubble(t, func(_ *Config, _ *SyncConfig, b *fixture) {
		_, err := b.Apply(t.Context(), &command.Register{Node: spelled})
		must(t, err)
	}, func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false))
		pause(soon)
		before := b.applied()
		pause(10 * time.Minute)
		if n := b.applied() - before; n != 0 {
			t.Errorf("%d commands while nothing changed", n)
		}
	})
}

// lagging makes the syncer read *copied once that is set.
func lagging(copied **state.Snapshot) func(*Config, *SyncConfig, *fixture) {
	return func(_ *Config, sc *SyncConfig, b *fixture) {
		sc.Snapshot = func() *state.Snapshot {
			if *copied != nil {
				return *copied
			}
			return b.state.Snapshot()
		}
	}
}

func TestStaleSnapshot(t *testing.T) {
	// A client's snapshot lags. The syncer must undo its own write even though the snapshot does not show it yet.
	var copied *state.Snapshot
	inBubble(t, lagging(&copied), func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c")), false), b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		pause(soon)
		copied = b.state.Snapshot()
		must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Seen: time.Now()}), b.store.Register(svc("late"), false))
		pause(soon)
		b.want(t, "c", catalog.Critical)
		must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}), b.store.Deregister("late"))
		pause(soon)
		b.want(t, "c", catalog.Passing)
		if b.state.Snapshot().Instance("n1", "late") != nil {
			t.Error("the deregistered instance is still there")
		}
	})
}

func TestOldSnapshotOfAVanishedRow(t *testing.T) {
	var copied *state.Snapshot
	inBubble(t, lagging(&copied), func(b *fixture) {
		must(t, b.store.Register(svc("a", ttl("c"), ttl("d")), false))
		pause(soon)
		copied = b.state.Snapshot()
		_, err := b.Apply(t.Context(), &command.Deregister{Node: "n1", ServiceID: "a"})
		must(t, err, b.store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		pause(time.Second)
		b.want(t, "c", catalog.Passing)
		b.want(t, "d", catalog.Critical)
	})
}

// A host returns with its old copy, after the leader has removed its node and created it again without meta.
func TestReturningHostIsHeldAtOnce(t *testing.T) {
	node, down := self, catalog.Errorf(catalog.Unavailable, "no leader")
	node.Meta = map[string]string{"rack": "r1"}
	for _, how := range []string{"restarts", "restarts with a new instance", "was cut off with a new instance", "reports a result"} {
		t.Run(how, func(t *testing.T) {
			r, store := newReplica(), open(t, "", func(c *Config) { c.Node = func() catalog.Node { return node } })
			commit := func(commands ...command.Command) {
				for _, c := range commands {
					_, err := r.Apply(t.Context(), c)
					must(t, err)
				}
			}
			snapshot := r.state.Snapshot
			cfg := SyncConfig{Store: store, Applier: r, Snapshot: func() *state.Snapshot { return snapshot() }}
			syncer := NewSyncer(cfg)
			sync := func() {
				for range 2 { // the first pass may only find that rows have vanished
					_, _ = syncer.pass(t.Context(), time.Now())
				}
			}
			commit(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
			must(t, store.Register(svc("a", ttl("c")), false))
			sync()
			old := snapshot()
			snapshot = func() *state.Snapshot { return old }
			commit(&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{NodeMeta: node.Meta}}, Force: true},
				&command.Deregister{Node: "n1"}, &command.Register{Node: self})

			id := "a"
			if strings.HasSuffix(how, "new instance") {
				id = "b"
				must(t, store.Register(svc(id), false))
			}
			switch strings.Fields(how)[0] {
			case "restarts":
				syncer = NewSyncer(cfg)
			case "was":
				r.before = func(command.Command) error { return down }
				sync()
			case "reports":
				must(t, store.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
			}
			held := func() bool { return r.state.Snapshot().Check("n1", catalog.HoldCheckID(id)) != nil }
			r.before = func(command.Command) error {
				if r.state.Snapshot().Instance("n1", id) != nil && !held() {
					t.Error("the instance is registered before it is held")
				}
				return nil
			}
			if sync(); !held() {
				t.Error("the instance is not held")
			}
		})
	}
}

func TestDeregistrationBeatsALateSync(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		// The registration is committed, but its response is lost.
		b.with(func() { b.lost = catalog.Errorf(catalog.Unavailable, "timeout") })
		must(t, b.store.Register(svc("a"), false))
		pause(soon)
		must(t, b.store.Deregister("a"))
		b.with(func() { b.lost = nil })
		pause(2 * maxPause)
		if b.state.Snapshot().Instance("n1", "a") != nil {
			t.Error("the deregistered instance is still there")
		}
	})
}

func TestCriticalForTooLong(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		d := ttl("c")
		d.DeregisterCriticalServiceAfter = 2 * time.Minute
		must(t, b.store.Register(svc("a", d), false), b.store.Register(svc("b", ttl("e")), false))
		pause(2*time.Minute - time.Second)
		b.want(t, "c", catalog.Critical)
		pause(time.Second + reapInterval + soon)
		b.want(t, "c", "")
		b.want(t, "e", catalog.Critical)
	})
}

func TestIntervalScalesWithClusterSize(t *testing.T) {
	for agents, want := range map[int]time.Duration{0: time.Minute, 1: time.Minute, 128: time.Minute, 129: 2 * time.Minute,
		256: 2 * time.Minute, 257: 3 * time.Minute, 1024: 4 * time.Minute, 1025: 5 * time.Minute} {
		if got := scaleInterval(time.Minute, agents); got != want {
			t.Errorf("%d agents: %v, want %v", agents, got, want)
		}
	}
}

// A gap reaches the catalog only for a check of an instance. Its confirmation follows, although nothing else changes. A
// catalog that cannot store a gap causes no repeated writes.
func TestGapsAreSynced(t *testing.T) {
	for level, want := range map[int]catalog.Condition{catalog.LevelHealth - 1: "", catalog.LevelHealth: health.Unconfirmed} {
		inBubble(t, nil, func(b *fixture) {
			_, err := b.Apply(t.Context(), &command.SetLevel{Level: level})
			must(t, err, b.store.Register(svc("a", tcp("own")), false), b.store.RegisterCheck(tcp("node")))
			report := func(res health.Result) (own, node *catalog.Check, writes int) {
				before := b.applied()
				must(t, b.store.Report("own", res), b.store.Report("node", res))
				time.Sleep(5 * time.Minute)
				return b.state.Snapshot().Check(self.Name, "own"), b.state.Snapshot().Check(self.Name, "node"), b.applied() - before
			}
			report(health.Result{Status: catalog.Passing})
			gap := health.Result{Status: catalog.Critical, Condition: health.Unconfirmed}
			if own, node, writes := report(gap); own.Status != catalog.Critical || own.Condition != want || node.Status != catalog.Passing || writes != 1 {
				t.Errorf("level %d, in a gap: %+v and %+v after %d writes", level, own, node, writes)
			}
			edited := tcp("own")
			edited.Notes = "new"
			must(t, b.store.Register(svc("a", edited), false))
			time.Sleep(time.Second)
			if own := b.state.Snapshot().Check(self.Name, "own"); own.Notes != "new" || own.Condition != want {
				t.Errorf("level %d, after an edit: %+v", level, own)
			}
			if own, node, _ := report(health.Result{Status: catalog.Critical}); !health.Confirmed(own) || !health.Confirmed(node) {
				t.Errorf("level %d, after the confirmation: %+v and %+v", level, own, node)
			}
		})
	}
}

// An address limit that the servers cannot store yet causes one write in each pass, and arrives after their upgrade.
func TestAddressLimitIsSynced(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		stored := func(level, limit int) int {
			_, err := b.Apply(t.Context(), &command.SetLevel{Level: level})
			def := svc("a")
			def.DNS = &catalog.InstanceDNS{Priority: 1, AddressLimit: limit}
			if limit > 0 {
				must(t, b.store.Register(def, false))
			}
			must(t, err)
			time.Sleep(5 * time.Minute)
			return b.state.Snapshot().Instance(self.Name, "a").AddressLimit()
		}
		if got := stored(4, 1); got != 0 || b.applied() > 15 {
			t.Errorf("level 4 has the limit %d after %d writes", got, b.applied())
		}
		if upgraded, edited := stored(5, 0), stored(5, 2); upgraded != 1 || edited != 2 {
			t.Errorf("the limit is %d after the upgrade, and %d after an edit", upgraded, edited)
		}
	})
}
