package state

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// An overlay follows its state, and tells caches when their answers are void.
func TestOverlayFollowsState(t *testing.T) {
	s := New()
	guardScript(t, s, nil, "new a b; pass a b")
	o := NewOverlay(s)
	if o.Snapshot() != s.Snapshot() {
		t.Error("an empty overlay has its own snapshot")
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
	if o.Set(nil); o.Snapshot() != s.Snapshot() {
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
