package state

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// An overlay follows its state, and tells caches when their answers are void.
func TestOverlayFollowsState(t *testing.T) {
	s := New()
	guardScript(t, s, nil, "new a b; pass a b")
	o := NewOverlay(s)
	if tablesOf(o.Snapshot()) != tablesOf(s.Snapshot()) {
		t.Error("an empty overlay has its own rows")
	}
	failA := func() []Exclusion { return []Exclusion{{Node: "a", ID: "web", Kind: Failed, Evidence: "it fails"}} }
	o.Set(failA())
	first := o.Snapshot()
	entries, changed := first.WatchEntries("web")
	if evidence := entries[0].Checks[1]; entries[0].Status() != catalog.Critical || evidence.Output != "it fails" || !health.FromOverlay(evidence) || health.FromOverlay(entries[0].Checks[0]) {
		t.Errorf("a is %s, with the check %+v", entries[0].Status(), evidence)
	}
	if first.Generation().SameState(s.Snapshot().Generation()) || first.Version() != s.Snapshot().Version() {
		t.Error("the snapshot passes for a committed one, or has another version")
	}
	if o.Set(failA()); o.Snapshot() != first {
		t.Error("equal exclusions gave a new snapshot")
	}
	if n := testing.AllocsPerRun(100, func() { o.Snapshot() }); n > 0 {
		t.Errorf("%v allocations without a change", n)
	}

	guardScript(t, s, nil, "fail b")
	select {
	case <-changed:
	default:
		t.Error("a commit did not fire the watch")
	}
	next := o.Snapshot()
	if entries = next.Entries("web"); entries[0].Status().Healthy() || entries[1].Status().Healthy() || !next.Generation().SameState(first.Generation()) {
		t.Errorf("after a commit, a is %s and b is %s", entries[0].Status(), entries[1].Status())
	}
	if !first.Entries("web")[1].Status().Healthy() || !s.Snapshot().Entries("web")[0].Status().Healthy() {
		t.Error("an earlier snapshot or the state has changed")
	}
	if o.Set(nil); tablesOf(o.Snapshot()) != tablesOf(s.Snapshot()) {
		t.Error("exclusions remain")
	}
}

// An added exclusion is applied to the rows that the earlier ones gave. That changes no earlier snapshot.
func TestOverlayGrows(t *testing.T) {
	s := New()
	guardScript(t, s, nil, "new a b c d; pass a b c d")
	o := NewOverlay(s)
	var list []Exclusion
	var snapshots []*Snapshot
	for i, node := range []string{"c", "a", "d"} {
		list = append(list, Exclusion{Node: node, ID: "web", Kind: Failed, Since: time.Unix(int64(i), 0)})
		o.Set(slices.Clone(list))
		snapshots = append(snapshots, o.Snapshot())
	}
	for i, grown := range snapshots {
		fresh := NewOverlay(s)
		fresh.Set(slices.Clone(list[:i+1]))
		if got, want := grown.Entries("web"), fresh.Snapshot().Entries("web"); !reflect.DeepEqual(got, want) {
			t.Errorf("with %d exclusions: %+v, want %+v", i+1, got, want)
		}
	}
}

// A change of the exclusions fires the watches of the services that it concerns, and of no other.
func TestOverlayFiresWatches(t *testing.T) {
	a := Exclusion{Node: "n", ID: "a", Kind: Failed}
	b := Exclusion{Node: "m", ID: "b", Kind: Failed, Since: time.Unix(1, 0)}
	for _, c := range []struct {
		name          string
		before, after []Exclusion
		fires         []string
	}{
		{name: "the first exclusion", after: []Exclusion{a}, fires: []string{"a"}},
		{name: "another one", before: []Exclusion{a}, after: []Exclusion{a, b}, fires: []string{"b"}},
		{name: "the last one ends", before: []Exclusion{b}, fires: []string{"b"}},
		{name: "one replaces another", before: []Exclusion{a}, after: []Exclusion{b}, fires: []string{"a", "b"}},
		{name: "the same again", before: []Exclusion{a}, after: []Exclusion{a}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := watchedState(t)
			o := NewOverlay(s)
			o.Set(c.before)
			before := o.Snapshot()
			early := map[string]<-chan struct{}{"a": before.ServiceIndex("a").Changed, "b": before.ServiceIndex("b").Changed}

			o.Set(c.after)

			for service, changed := range early {
				want := slices.Contains(c.fires, service)
				if moved(changed) != want {
					t.Errorf("%s: a watch from before the change fired: %v", service, !want)
				}
				if moved(before.ServiceIndex(service).Changed) != want {
					t.Errorf("%s: a late watch on the former snapshot fired: %v", service, !want)
				}
				if moved(o.Snapshot().ServiceIndex(service).Changed) || moved(s.Snapshot().ServiceIndex(service).Changed) {
					t.Errorf("%s: a watch on the current rows has fired already", service)
				}
			}
			if !o.Snapshot().Generation().SameWatches(before.Generation()) {
				t.Error("caches have to start again")
			}
		})
	}
}

// An exclusion can name an instance before the copy has it. Its end must still reach those who read the instance.
func TestOverlayFiresWatchesOfLaterRows(t *testing.T) {
	s := watchedState(t)
	o := NewOverlay(s)
	o.Set([]Exclusion{{Node: "n", ID: "late", Kind: Failed}})
	mustApply(t, s, &command.Register{
		Node: catalog.Node{Name: "n"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "late", Name: "late"},
	})
	entries, changed := o.Snapshot().WatchEntries("late")
	if entries[0].Status().Healthy() {
		t.Fatal("the instance is not excluded")
	}

	o.Set(nil)

	if !moved(changed) {
		t.Error("the watch has not fired")
	}
}
