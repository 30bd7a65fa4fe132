package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/state"
	"muster/metrics"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeRaft applies commands directly to a catalog.
type fakeRaft struct {
	state *state.State
	mu    sync.Mutex
	down  bool
	count int
}

func (r *fakeRaft) Apply(_ context.Context, c command.Command) (command.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.down {
		return command.Result{}, errors.New("no leader")
	}
	r.count++
	return r.state.Apply(r.state.Applied()+1, c)
}

func (r *fakeRaft) do(t *testing.T, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		if _, err := r.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
}

func (r *fakeRaft) fail(down bool) { r.mu.Lock(); defer r.mu.Unlock(); r.down = down }
func (r *fakeRaft) applied() int   { r.mu.Lock(); defer r.mu.Unlock(); return r.count }

// prober records the checks that it is asked to run.
type prober struct {
	mu   sync.Mutex
	defs []catalog.CheckDefinition
	last map[string]catalog.Status
}

func (p *prober) Reconcile(defs []catalog.CheckDefinition, last map[string]catalog.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.defs, p.last = defs, last
}

func (p *prober) watched() (ids []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.defs {
		ids = append(ids, d.ID)
	}
	return ids
}

// testCluster is a catalog with some observers in a synctest bubble.
type testCluster struct {
	*fakeRaft
	t       *testing.T
	by      map[string]*Observer
	probers map[string]*prober
	stop    map[string]func()
	journal *restartstate.Journal // for observers that start later

	updateInterval time.Duration // for those too; zero means five minutes
}

func inBubble(t *testing.T, names []string, f func(*testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &testCluster{fakeRaft: &fakeRaft{state: state.New()}, t: t, by: map[string]*Observer{}, probers: map[string]*prober{}, stop: map[string]func(){}}
		for _, name := range names {
			b.do(t, agentRow(name, catalog.Passing))
			b.start(name)
		}
		defer func() {
			for _, stop := range b.stop {
				stop()
			}
		}()
		b.wait()
		f(b)
	})
}

func (b *testCluster) start(name string) {
	p := &prober{}
	o := New(Config{
		Node: name, Prober: p, Applier: b.fakeRaft, State: b.state, Journal: b.journal,
		UpdateInterval: cmp.Or(b.updateInterval, 5*time.Minute),
		Logger:         slog.New(slog.DiscardHandler), Metrics: metrics.New(metrics.Build{}).Observers,
	})
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan struct{})
	go func() { defer close(done); o.Run(ctx) }()
	b.by[name], b.probers[name], b.stop[name] = o, p, func() { cancel(); <-done }
}

func (b *testCluster) wait() { b.advance(2 * minReassignDelay) }

func (b *testCluster) advance(d time.Duration) { time.Sleep(d); synctest.Wait() }

// observersOf returns the agents that currently probe a node.
func (b *testCluster) observersOf(node string) (names []string) {
	for name, p := range b.probers {
		if slices.ContainsFunc(p.watched(), func(id string) bool { return strings.HasPrefix(id, node+"/") }) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// report makes an observer report a status for all its targets on a node.
func (b *testCluster) report(name, node string, s catalog.Status) {
	for _, id := range b.probers[name].watched() {
		if strings.HasPrefix(id, node+"/") {
			b.by[name].Report(id, health.Result{Status: s, Output: name + " says so", Seen: time.Now()})
		}
	}
}

func (b *testCluster) status(node, check string) catalog.Status {
	if c := b.state.Snapshot().Check(node, check); c != nil {
		return c.Status
	}
	return ""
}

func agentRow(name string, health catalog.Status) *command.Register {
	return &command.Register{
		Node:   catalog.Node{Name: name, Address: "10.0.0.1", Meta: map[string]string{catalog.MetaObserves: "100"}},
		Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: health}},
	}
}

func externalRow(name string, d catalog.CheckDefinition) *command.Register {
	d.TCP, d.Interval = "192.0.2.1:5432", time.Second
	return &command.Register{
		Node: catalog.Node{Name: name, Address: "192.0.2.1"}, Instance: &catalog.Instance{ID: "db", Name: "db"},
		Checks: []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Critical, Definition: d.Probe()}},
	}
}

var three = []string{"a1", "a2", "a3"}

// Each target belongs to one agent, and moves to another as soon as that one dies.
func TestDeathMovesTargets(t *testing.T) {
	inBubble(t, three, func(b *testCluster) {
		for i := range 30 {
			b.do(t, externalRow(fmt.Sprintf("ext%02d", i), catalog.CheckDefinition{}))
		}
		b.wait()
		owner := map[string]string{}
		for i := range 30 {
			node := fmt.Sprintf("ext%02d", i)
			by := b.observersOf(node)
			if len(by) != 1 {
				t.Fatalf("%s is watched by %v", node, by)
			}
			owner[node] = by[0]
			b.report(by[0], node, catalog.Passing)
		}
		b.wait()
		if b.status("ext00", "up") != catalog.Passing {
			t.Error("the result of the only observer does not count")
		}
		b.stop["a2"]()
		delete(b.stop, "a2")
		delete(b.probers, "a2")
		b.do(t, agentRow("a2", catalog.Critical))
		b.advance(minReassignDelay + batchDelay)
		for node, was := range owner {
			by := b.observersOf(node)
			if len(by) != 1 || was != "a2" && by[0] != was {
				t.Errorf("%s was %s's and is now watched by %v", node, was, by)
			}
			if got := b.status(node, "up"); got != catalog.Passing {
				t.Errorf("%s is %s because its observer died", node, got)
			}
			if was == "a2" {
				p := b.probers[by[0]]
				for id, last := range p.last {
					if last != catalog.Passing {
						t.Errorf("%s begins as %s", id, last)
					}
				}
				b.report(by[0], node, catalog.Critical)
			}
		}
		b.advance(2 * batchDelay)
		for node, was := range owner {
			if got := b.status(node, "up"); (got == catalog.Critical) != (was == "a2") {
				t.Errorf("%s, once %s's, is %s", node, was, got)
			}
		}
	})
}

// One wrong or partitioned observer of three does not change the status.
func TestOneWrongObserver(t *testing.T) {
	inBubble(t, three, func(b *testCluster) {
		b.do(t, externalRow("ext", catalog.CheckDefinition{Observers: 3}))
		b.wait()
		if by := b.observersOf("ext"); len(by) != 3 {
			t.Fatalf("watched by %v", by)
		}
		b.report("a1", "ext", catalog.Critical) // the wrong observer reports first
		b.wait()
		b.report("a2", "ext", catalog.Passing)
		b.report("a3", "ext", catalog.Passing)
		b.advance(2 * batchDelay)
		if got := b.status("ext", "up"); got != catalog.Passing {
			t.Errorf("it is %s", got)
		}
		b.report("a1", "ext", catalog.Passing)
		b.report("a2", "ext", catalog.Critical)
		b.report("a3", "ext", catalog.Critical)
		b.advance(2 * batchDelay)
		if got := b.status("ext", "up"); got != catalog.Critical {
			t.Errorf("all but the liar see it fail, it is %s", got)
		}
	})
}

// Unchanged results cause no log entries, and a burst of results only a few.
func TestCoalesced(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		for i := range 90 {
			b.do(t, externalRow(fmt.Sprintf("ext%02d", i), catalog.CheckDefinition{}))
		}
		b.wait()
		before := b.applied()
		for round := range 10 {
			s := []catalog.Status{catalog.Passing, catalog.Critical}[round%2]
			for i := range 90 {
				b.report("a1", fmt.Sprintf("ext%02d", i), s)
			}
			b.advance(100 * time.Millisecond)
		}
		if n := b.applied() - before; n > 20 {
			t.Errorf("900 results took %d entries", n)
		}
		b.advance(time.Minute)
		before = b.applied()
		for range 600 {
			b.report("a1", "ext00", catalog.Critical)
			b.advance(time.Second)
		}
		if n := b.applied() - before; n > 4 {
			t.Errorf("ten minutes of the same result took %d entries", n)
		}
	})
}

func TestRecoversFromApplyErrors(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		b.do(t, externalRow("ext", catalog.CheckDefinition{}))
		b.wait()
		b.fail(true)
		b.report("a1", "ext", catalog.Passing)
		b.advance(time.Minute)
		b.fail(false)
		b.advance(2 * maxBackoff)
		if got := b.status("ext", "up"); got != catalog.Passing {
			t.Errorf("it is %s", got)
		}
	})
}

// If an awaited observer dies without reporting, the results of the others decide.
func TestSilentObservers(t *testing.T) {
	inBubble(t, three, func(b *testCluster) {
		b.do(t, externalRow("ext", catalog.CheckDefinition{Observers: 3}))
		b.wait()
		b.report("a1", "ext", catalog.Passing)
		b.advance(time.Second)
		if got := b.status("ext", "up"); got != catalog.Critical {
			t.Errorf("the first word of three made it %s", got)
		}
		b.do(t, agentRow("a2", catalog.Critical), agentRow("a3", catalog.Critical))
		b.advance(2 * busyInterval)
		if got := b.status("ext", "up"); got != catalog.Passing {
			t.Errorf("the one that is left sees it pass, it is %s", got)
		}
	})
}

// A target that moves soon has exactly one observation again. Results for an old definition do not count.
func TestRetracted(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		for i := range 20 {
			b.do(t, externalRow(fmt.Sprintf("ext%02d", i), catalog.CheckDefinition{}))
			b.wait()
			b.report("a1", fmt.Sprintf("ext%02d", i), catalog.Passing)
		}
		b.wait()
		b.do(t, agentRow("a2", catalog.Passing))
		b.start("a2")
		b.advance(time.Second)
		snap := b.state.Snapshot()
		if n := len(snap.ObservationsBy("a1")); n == 0 || n == 20 {
			t.Errorf("a1 still has an opinion on %d of 20", n)
		}
		b.do(t, externalRow("ext00", catalog.CheckDefinition{Timeout: time.Second}))
		if n := len(b.state.Snapshot().Observations("ext00", "up")); n != 0 {
			t.Errorf("%d opinions on a definition that is new", n)
		}
	})
}

// A node gets a ping check while it asks to be probed.
func TestExternalProbe(t *testing.T) {
	meta := map[string]string{catalog.MetaExternalNode: "true", catalog.MetaExternalProbe: "true"}
	inBubble(t, three, func(b *testCluster) {
		node := catalog.Node{Name: "ext", Address: "192.0.2.1", Meta: meta}
		b.do(t, &command.Register{Node: node})
		b.wait()
		b.wait()
		c := b.state.Snapshot().Check("ext", catalog.ExternalNodeHealth)
		if c == nil || c.Status != catalog.Passing || len(b.observersOf("ext")) != 1 {
			t.Fatalf("check %+v, watched by %v", c, b.observersOf("ext"))
		}
		by := b.observersOf("ext")[0]
		b.report(by, "ext", catalog.Critical)
		b.wait()
		if got := b.status("ext", catalog.ExternalNodeHealth); got != catalog.Critical {
			t.Error(got)
		}
		node.Meta = nil
		b.do(t, &command.Register{Node: node})
		b.wait()
		b.wait()
		if got := b.status("ext", catalog.ExternalNodeHealth); got != "" {
			t.Errorf("the check is still there, %s", got)
		}
	})
}

// A definition that is not allowed as an external probe is not run, even if it was registered.
func TestProbeable(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		for i, d := range []catalog.CheckDefinition{
			{Args: []string{"/bin/true"}, Interval: time.Second}, {File: "/etc/passwd", Interval: time.Second},
			{TCP: "h:1", TLSKeyFile: "/k", TLSCertFile: "/c", Interval: time.Second}, {TCP: "h:1"}, {},
		} {
			b.do(t, &command.Register{Node: catalog.Node{Name: fmt.Sprintf("ext%d", i), Address: "192.0.2.1"},
				Checks: []*catalog.Check{{ID: "c", Status: catalog.Critical, Definition: &d}}})
		}
		b.wait()
		if ids := b.probers["a1"].watched(); len(ids) != 0 {
			t.Errorf("watches %v", ids)
		}
	})
}

func TestDeregisteredWhenCriticalForLong(t *testing.T) {
	inBubble(t, three, func(b *testCluster) {
		b.do(t, externalRow("ext", catalog.CheckDefinition{Observers: 3, DeregisterCriticalServiceAfter: 2 * time.Minute}))
		b.wait()
		b.advance(time.Minute)
		if b.state.Snapshot().Instance("ext", "db") == nil {
			t.Fatal("the instance was removed too soon")
		}
		b.advance(2 * time.Minute)
		if b.state.Snapshot().Instance("ext", "db") != nil {
			t.Error("is still there")
		}
	})
}

// An observer that may not probe the target abstains, and is not counted.
func TestAbstains(t *testing.T) {
	inBubble(t, three, func(b *testCluster) {
		b.do(t, externalRow("ext", catalog.CheckDefinition{Observers: 3}))
		b.wait()
		for _, name := range []string{"a1", "a2"} {
			b.by[name].ReportInconclusive(b.probers[name].watched()[0], "not allowed")
		}
		b.report("a3", "ext", catalog.Passing)
		b.wait()
		if got := b.status("ext", "up"); got != catalog.Passing {
			t.Errorf("it is %s", got)
		}
		if o := b.state.Snapshot().Observation("ext", "up", "a1"); o == nil || o.Status != "" || o.Output != "not allowed" {
			t.Errorf("%+v", o)
		}
	})
}

func TestANewOutputArrivesWithinTheInterval(t *testing.T) {
	for _, row := range []struct {
		name        string
		interval    time.Duration
		syncBetween bool
	}{
		{name: "every second", interval: time.Second},
		{name: "every ten seconds", interval: 10 * time.Second},
		{name: "an earlier sync does not forget it", interval: 10 * time.Second, syncBetween: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inBubble(t, nil, func(b *testCluster) {
				b.updateInterval = row.interval
				b.do(t, agentRow("a1", catalog.Passing))
				b.do(t, externalRow("ext", catalog.CheckDefinition{}))
				b.start("a1")
				b.wait()
				b.report("a1", "ext", catalog.Passing)
				b.advance(3 * time.Second)

				for _, output := range []string{"one", "two", "three"} {
					b.by["a1"].record(b.probers["a1"].watched()[0], result{catalog.Passing, output}, time.Now())
					b.wait()
					if row.syncBetween {
						b.do(t, externalRow("other-"+output, catalog.CheckDefinition{}))
					}

					b.advance(row.interval + time.Second)
					if got := b.state.Snapshot().Observation("ext", "up", "a1").Output; got != output {
						t.Fatalf("the catalog has the output %q, want %q", got, output)
					}
				}
			})
		})
	}
}
