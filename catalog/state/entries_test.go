package state

import (
	"fmt"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/health"
)

// crowdedNode has three instances of web, each with one check. Their node has 50 passing checks and 50 critical ones.
func crowdedNode(t *testing.T) *Snapshot {
	s := New()
	for n := range 50 {
		apply(t, s, instance("n", "10.0.0.1", "other", "other",
			&catalog.Check{ID: fmt.Sprint("bad", n), Status: catalog.Critical},
			&catalog.Check{ID: fmt.Sprint("good", n), Status: catalog.Passing},
		))
	}
	for _, id := range []string{"a", "b", "c"} {
		apply(t, s, instance("n", "10.0.0.1", id, "web", &catalog.Check{ID: id, ServiceID: id, Status: catalog.Passing}))
	}
	return s.Snapshot()
}

func idsOfChecks(e catalog.Entry) (ids []string) {
	for _, c := range e.Checks {
		ids = append(ids, c.ID)
	}
	return ids
}

func TestEntriesRepeatOnlyTheDecidingChecksOfANode(t *testing.T) {
	entries := crowdedNode(t).Entries("web")
	for _, e := range entries {
		if got, want := idsOfChecks(e), []string{"bad0", "bad1", e.Instance.ID}; !slices.Equal(got, want) {
			t.Errorf("the checks are %q, want %q", got, want)
		}
		if e.Node != entries[0].Node {
			t.Errorf("%s has its own copy of the node", e.Instance.ID)
		}
	}
}

func TestAllChecksHaveALimit(t *testing.T) {
	snap := crowdedNode(t)
	entries := snap.Entries("web")

	full, err := snap.WithAllChecks(entries, catalog.NewRepeats(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	if ids := idsOfChecks(full[2]); len(ids) != 101 || !slices.IsSorted(ids[:100]) || ids[100] != "c" {
		t.Errorf("the checks are %q, want all of the node and then its own", ids)
	}
	if len(entries[2].Checks) != 3 {
		t.Error("the entries that were passed have changed, although a cache may share them")
	}

	if _, err := snap.WithAllChecks(entries, catalog.NewRepeats(1000)); catalog.CodeOf(err) != catalog.TooLarge {
		t.Errorf("beyond the limit: %v", err)
	}
	if _, err := snap.WithAllChecks(entries[:1], catalog.NewRepeats(0)); err != nil {
		t.Errorf("a single instance repeats nothing: %v", err)
	}
}

func TestIgnoredChecksHideNoOthers(t *testing.T) {
	snap := crowdedNode(t)
	var failing []string
	for n := range 50 {
		failing = append(failing, fmt.Sprint("bad", n))
	}

	for count, healthy := range map[int]bool{0: false, 2: false, 49: false, 50: true} {
		criteria := health.Criteria{Ignored: failing[:count]}
		entries := snap.WithChecksBesides(snap.Entries("web"), criteria.Ignored)
		if criteria.Healthy(&entries[0]) != healthy {
			t.Errorf("with %d of 50 failing checks ignored, healthy is %t", count, !healthy)
		}
	}
}
