package state

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

func moved(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// watchedState has services a and b on nodes n and m, each with a check.
func watchedState(t *testing.T) *State {
	t.Helper()
	s := New()
	for _, name := range []string{"a", "b"} {
		node := map[string]string{"a": "n", "b": "m"}[name]
		mustApply(t, s, &command.Register{
			Node:     catalog.Node{Name: node, Address: "10.0.0." + fmt.Sprint(int(name[0]-'a'+1))},
			Instance: &catalog.Instance{ID: name, Name: name, Address: "10.1.0." + fmt.Sprint(int(name[0]-'a'+1))},
			Checks:   []*catalog.Check{{ID: "c-" + name, ServiceID: name, Status: catalog.Passing}, {ID: "node-" + node, Status: catalog.Passing}},
		})
	}
	return s
}

func mustApply(t *testing.T, s *State, c command.Command) {
	t.Helper()
	if _, err := s.Apply(s.Applied()+1, c); err != nil {
		t.Fatal(err)
	}
}

// Each case lists the changes that fire a watch, and for exact watches those that do not.
func TestWatches(t *testing.T) {
	watches := map[string]func(*Snapshot) <-chan struct{}{
		"service a":       func(s *Snapshot) <-chan struct{} { _, c := s.WatchEntries("A"); return c },
		"service unknown": func(s *Snapshot) <-chan struct{} { _, c := s.WatchEntries("zz"); return c },
		"node n":          func(s *Snapshot) <-chan struct{} { _, c := s.WatchNode("N"); return c },
		"node unknown":    func(s *Snapshot) <-chan struct{} { _, c := s.WatchNode("zz"); return c },
		"below":           func(s *Snapshot) <-chan struct{} { _, c := s.WatchNodeBelow("n"); return c },
		"nodes at":        func(s *Snapshot) <-chan struct{} { _, c := s.WatchNodesAt(netip.MustParseAddr("10.0.0.1")); return c },
		"instances at": func(s *Snapshot) <-chan struct{} {
			_, c := s.WatchInstancesAt(netip.MustParseAddr("10.1.0.1"))
			return c
		},
		"checks": func(s *Snapshot) <-chan struct{} { _, c := s.WatchChecksOfInstance("n", "a"); return c },
	}
	all := []string{"service a", "service unknown", "node n", "node unknown", "below", "nodes at", "instances at", "checks"}
	for _, c := range []struct {
		change  command.Command
		fires   []string
		quietly []string
	}{
		{&command.SetStatus{Node: "n", CheckID: "c-a", Status: catalog.Critical}, []string{"service a", "checks"}, []string{"service unknown", "node n", "below", "nodes at", "instances at"}},
		{&command.SetStatus{Node: "n", CheckID: "node-n", Status: catalog.Critical}, []string{"service a"}, []string{"service unknown", "node n", "below", "nodes at", "instances at"}},
		{&command.SetStatus{Node: "m", CheckID: "c-b", Status: catalog.Critical}, nil, []string{"service a", "service unknown", "node n", "below", "nodes at", "instances at"}},
		{&command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.9"}}, []string{"service a", "node n", "below", "nodes at"}, []string{"service unknown", "instances at", "checks"}},
		{&command.Register{Node: catalog.Node{Name: "n"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "a", Name: "a", Address: "10.1.0.9"}}, []string{"service a", "instances at"}, []string{"service unknown", "node n", "below", "nodes at", "checks"}},
		{&command.Register{Node: catalog.Node{Name: "n"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "z", Name: "zz"}}, []string{"service unknown"}, []string{"service a", "node n", "below", "nodes at"}},
		{&command.Register{Node: catalog.Node{Name: "zz", Address: "10.0.0.3"}}, []string{"node unknown", "below"}, []string{"service a", "service unknown", "node n"}},
		{&command.Deregister{Node: "n"}, []string{"service a", "node n", "below", "nodes at", "instances at", "checks"}, nil},
		{&command.SetKey{Key: []byte("k")}, nil, all},
	} {
		s := watchedState(t)
		snap, channels := s.Snapshot(), map[string]<-chan struct{}{}
		for name, w := range watches {
			channels[name] = w(snap)
		}
		mustApply(t, s, c.change)
		for _, name := range c.fires {
			if !moved(channels[name]) {
				t.Errorf("%+v: watch %s did not fire", c.change, name)
			}
		}
		for _, name := range c.quietly {
			if moved(channels[name]) {
				t.Errorf("%+v: watch %s fired for an unrelated change", c.change, name)
			}
		}
	}
}

// A restore fires every watch, however many rows there are.
func TestRestoreEndsEveryWatch(t *testing.T) {
	s := New()
	b := &command.Batch{}
	for i := range 3000 {
		b.Commands = append(b.Commands, &command.Register{
			Node: catalog.Node{Name: fmt.Sprint("n", i), Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "i", Name: fmt.Sprint("s", i), Address: "10.1.0.1"},
		})
	}
	mustApply(t, s, b)
	var saved bytes.Buffer
	if err := s.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}
	snap := s.Snapshot()
	var channels []<-chan struct{}
	for i := range 3000 {
		_, entries := snap.WatchEntries(fmt.Sprint("s", i))
		_, node := snap.WatchNode(fmt.Sprint("n", i))
		channels = append(channels, entries, node)
	}
	if err := s.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	for i, c := range channels {
		if !moved(c) {
			t.Fatalf("watch %d of %d did not fire", i, len(channels))
		}
	}
	if s.Snapshot().Generation() == snap.Generation() {
		t.Error("the generation did not change")
	}
}

// Snapshot returns the same pointer until the state changes.
func TestSnapshotsAreShared(t *testing.T) {
	s := watchedState(t)
	a := s.Snapshot()
	if s.Snapshot() != a {
		t.Error("two snapshots of one state")
	}
	if n := testing.AllocsPerRun(100, func() { s.Snapshot() }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	mustApply(t, s, &command.SetKey{Key: []byte("k")})
	b := s.Snapshot()
	if b == a || b.Index != a.Index+1 || b.Generation() == a.Generation() || !b.Generation().SameState(a.Generation()) {
		t.Errorf("after a change: index %d after %d, generation %v after %v", b.Index, a.Index, b.Generation(), a.Generation())
	}
	s.Advance(b.Index + 1)
	if c := s.Snapshot(); c.Index != b.Index+1 {
		t.Errorf("after an entry without command the index is %d", c.Index)
	}
	if New().Snapshot().Generation().SameState(a.Generation()) {
		t.Error("two states are one")
	}
}

// watchQueries runs the queries that return a watch channel.
func watchQueries(s *Snapshot) (reports map[string]string, channels map[string]<-chan struct{}) {
	reports, channels = map[string]string{}, map[string]<-chan struct{}{}
	saw := func(what string, answer any, c <-chan struct{}) {
		reports[what], channels[what] = fmt.Sprint(answer), c
	}
	for _, n := range append(modelNodes, "N1", "nobody") {
		node, c := s.WatchNode(n)
		saw("node "+n, render([]*catalog.Node{node}), c)
		for _, id := range append(modelIDs, "") {
			checks, c := s.WatchChecksOfInstance(n, id)
			saw("checks of "+n+" "+id, render(checks), c)
		}
	}
	for _, service := range append(modelServices, "WEB", "nothing") {
		entries, c := s.WatchEntries(service)
		var b strings.Builder
		for _, e := range entries {
			b.WriteString(render([]*catalog.Node{e.Node}) + render([]*catalog.Instance{e.Instance}) + render(e.Checks))
		}
		saw("service "+service, b.String(), c)
	}
	for _, addr := range []string{"10.0.0.1", "::ffff:10.0.0.2", "fe80::1"} {
		a := netip.MustParseAddr(addr)
		nodes, c := s.WatchNodesAt(a)
		saw("nodes at "+addr, render(nodes), c)
		instances, c := s.WatchInstancesAt(a)
		saw("instances at "+addr, render(instances), c)
	}
	below, c := s.WatchNodeBelow("n1")
	saw("below", below, c)
	saw("any instance", render(slices.Collect(s.Instances)), s.InstancesIndex().Changed)
	blocking := answers(s)
	for what, m := range queryIndexes(s) {
		saw("mark "+what, blocking[what], m.Changed)
	}
	return reports, channels
}

// After a random batch, the channel of every changed result is closed, even one that is taken from the old snapshot
// afterwards.
func TestNoWatchMissesAChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for range rapid.IntRange(1, 20).Draw(t, "pieces") {
			before := s.Snapshot()
			reports, early := watchQueries(before)
			var steps []LogEntry
			for i := range rapid.IntRange(1, 3).Draw(t, "piece") {
				c := drawCommand(t, before.Index+2)
				if r, ok := c.(*command.Register); ok && r.Instance != nil {
					r.Instance.Address = rapid.SampledFrom([]string{"", "10.0.0.1", "10.0.0.2", "fe80::1%eth0", "host"}).Draw(t, "address")
				}
				steps = append(steps, LogEntry{Index: before.Index + 2 + uint64(i), Command: c})
			}
			s.ApplyAll(steps)
			says, _ := watchQueries(s.Snapshot())
			again, late := watchQueries(before)
			for what := range reports {
				if again[what] != reports[what] {
					t.Fatalf("%s: the snapshot said %s and now says %s", what, reports[what], again[what])
				}
				if says[what] != reports[what] && (!fired(early[what]) || !fired(late[what])) {
					t.Fatalf("%s changed from %s to %s; early watch fired %t, late watch fired %t", what, reports[what], says[what], fired(early[what]), fired(late[what]))
				}
			}
		}
	})
}

func TestUnchangedWatchStaysOpen(t *testing.T) {
	s := New()
	apply(t, s, instance("n1", "10.0.0.1", "a", "web"), instance("n2", "10.0.0.2", "b", "db"))
	before := s.Snapshot()
	_, early := watchQueries(before)
	apply(t, s, &command.SetKey{Key: []byte("other")})
	_, late := watchQueries(before)
	for what := range early {
		if strings.HasPrefix(what, "mark k") {
			continue
		}
		if fired(early[what]) || fired(late[what]) {
			t.Errorf("%s was woken by a key", what)
		}
	}
}

func TestWatchesOfPrefixes(t *testing.T) {
	long := strings.Repeat("x", maxWatchedPrefix)
	for _, tt := range []struct {
		prefix, write string
		wakes         bool
	}{
		{"", "a", true},
		{"a", "a", true},
		{"a/", "a/b/c", true},
		{"a/b/", "a/b", false},
		{"b", "a/b", false},
		{long, long + "/k", true},
		{long + "/k", long + "/k/1", true},
		{long + "/k", long + "/l", true}, // long prefixes share a watch; waking early is allowed
	} {
		s := New()
		_, m := s.Snapshot().Pairs(tt.prefix)
		apply(t, s, &command.SetKey{Key: []byte(tt.write)})
		if fired(m.Changed) != tt.wakes {
			t.Errorf("a write of %q woke the watch of %q: %t", tt.write, tt.prefix, !tt.wakes)
		}
		_, m = s.Snapshot().Pairs(tt.prefix)
		apply(t, s, &command.DeleteKey{Key: []byte(tt.write)})
		if fired(m.Changed) != tt.wakes {
			t.Errorf("a deletion of %q woke the watch of %q: %t", tt.write, tt.prefix, !tt.wakes)
		}
	}
}

// While watches are notified, the rows are new but the generation and index are not.
func TestDuringACommit(t *testing.T) {
	s := New()
	apply(t, s, &command.SetKey{Key: []byte("k")})
	before, next, notified := s.Snapshot(), beginTx(s), false
	put(next, &next.keys, &catalog.Pair{Key: "k", ModifyIndex: 2})
	replaceTables(s, next.tables, 2, func() {
		notified = true
		now := s.Snapshot()
		if p, _ := now.Pair("k"); p.ModifyIndex != 2 {
			t.Error("a woken watcher reads the old row")
		}
		if now.Generation() != before.Generation() || now.Index != 1 || s.Applied() != 1 {
			t.Error("the generation or index changed before the watches fired")
		}
	})
	if now := s.Snapshot(); !notified || now.Generation() == before.Generation() || now.Index != 2 || s.Applied() != 2 {
		t.Errorf("notified %t, at index %d", notified, now.Index)
	}
}

func TestAddressWithZone(t *testing.T) {
	s := New()
	r := instance("n1", "fe80::1%eth0", "a", "web")
	r.Instance.Address = "fe80::2%eth1"
	apply(t, s, r)
	snap := s.Snapshot()
	for _, zone := range []string{"", "%eth0", "%other"} {
		n, i := snap.NodesAt(netip.MustParseAddr("fe80::1"+zone)), snap.InstancesAt(netip.MustParseAddr("fe80::2"+zone))
		if len(n) != 1 || len(i) != 1 {
			t.Errorf("zone %q: %d nodes, %d instances, want one each", zone, len(n), len(i))
		}
	}
}

// Readers race a writer. A completed snapshot's watches are open. A woken reader finds newer rows. A reader of a
// completed commit finds the older snapshots' watches fired.
func TestOrderOfACommit(t *testing.T) {
	const last = 3000
	s := New()
	apply(t, s, &command.SetKey{Key: []byte("k")})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for old := s.Snapshot(); old.Index < last; old = s.Snapshot() {
				was, m := old.Pair("k")
				complete, early := was.ModifyIndex <= old.Index, fired(m.Changed)
				now := s.Snapshot()
				is, _ := now.Pair("k")
				switch {
				case is.ModifyIndex < was.ModifyIndex || now.Index < old.Index:
					t.Error("the state went back")
				case is != was && is.ModifyIndex <= now.Index && !fired(m.Changed):
					t.Error("rows are new, and the watch of the old ones sleeps")
				case is == was && complete && early:
					t.Error("the watch of the present row has fired")
				case is == was && was.ModifyIndex < last: // the last row may be visible before its index
					<-m.Changed
					if p, _ := s.Snapshot().Pair("k"); p == was && complete {
						t.Error("woken before the new row could be seen")
					}
				}
			}
		})
	}
	for s.Applied() < last {
		apply(t, s, &command.SetKey{Key: []byte("k")})
	}
	readers.Wait()
}

func TestCompareFold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringOf(rapid.SampledFrom([]rune("aAbBzZ@[`{-_\x01ä")))
		a, b := name.Draw(t, "a"), name.Draw(t, "b")
		if got, want := catalog.CompareFold(a, b), strings.Compare(catalog.Fold(a), catalog.Fold(b)); got != want {
			t.Fatalf("%q, %q: %d, want %d", a, b, got, want)
		}
		if watchNode(a) != watchNode(catalog.Fold(a)) {
			t.Fatalf("%q is watched as another in lower case", a)
		}
	})
}

func TestAwaitCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New()
		s.Snapshot().AwaitCommit() // no commit is under way

		publishTables(s, newTables(), 1, func() {})
		during, returned := s.Snapshot(), make(chan struct{})
		go func() {
			during.AwaitCommit()
			close(returned)
		}()
		synctest.Wait()
		if moved(returned) {
			t.Error("it returned before the generation moved")
		}

		s.advanceTo(1, nil)
		synctest.Wait()
		if !moved(returned) {
			t.Error("it still waits after the commit")
		}
		during.AwaitCommit() // a late caller does not wait for another commit
	})
}
