package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func newAtLevel(t *testing.T, level int) *State {
	s := New()
	apply(t, s, &command.SetLevel{Level: level})
	return s
}

func writeAndDelete(t *testing.T, s *State, key string) {
	apply(t, s, &command.Batch{Commands: []command.Command{
		&command.SetKey{Key: []byte(key)}, &command.DeleteKey{Key: []byte(key)},
	}})
}

func indexOfPrefix(s *State, prefix string) uint64 {
	_, at := s.Snapshot().Pairs(prefix)
	return at.Index
}

func TestDeletionsElsewhereWakeNoWatcher(t *testing.T) {
	const deletions = 2 * maxTombstones
	for _, tc := range []struct {
		deleted, quiet string
		wakes          int
	}{
		{"jobs/%d", "config/", 0},
		{"jobs/%d/status", "config/", 0},
		{"app/jobs/%d", "app/config/", 0},
		{"app/jobs/%d/status", "app/conf", 0},
		{"\xff/%d", "\xfe/", 0},
		// These share a floor, which rises once for every half of the tombstones.
		{"job-%d", "config/", 2},
		{"%d/status", "config/", 2},
	} {
		s := newAtLevel(t, catalog.LevelFloors)
		writeAndDelete(t, s, tc.quiet+"old/key")

		wakes := 0
		for n := range deletions {
			before := indexOfPrefix(s, tc.quiet)
			writeAndDelete(t, s, fmt.Sprintf(tc.deleted, n))
			if indexOfPrefix(s, tc.quiet) != before {
				wakes++
			}
		}

		if wakes != tc.wakes {
			t.Errorf("deletions of %q woke a watcher of %q %d times, want %d", tc.deleted, tc.quiet, wakes, tc.wakes)
		}
	}
}

// The state passes its bounds under the older rule, is upgraded, and is restored at each level.
func TestNoDeletionIsMissedAndNoIndexFalls(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	folders := []string{"", "a/", "a/b/", "/", "\xff/", strings.Repeat("d/", 12), strings.Repeat("long", 40) + "/"}
	s := newAtLevel(t, catalog.LevelFloors-1)
	least := map[string]uint64{} // for some deleted keys, the index that a reader must at least get

	churn := func() {
		for n := range maxTombstones + maxTombstones/4 {
			key := folders[random.IntN(len(folders))] + fmt.Sprint(random.Uint32())
			if strings.HasPrefix(key, "a/b/") {
				key += "/status"
			}
			writeAndDelete(t, s, key)
			if n%200 == 0 {
				least[key] = s.Applied()
			}
		}
	}
	upgrade := func() { apply(t, s, &command.SetLevel{Level: catalog.LevelFloors}) }
	deleteOne := func() { writeAndDelete(t, s, fmt.Sprint("one", s.Applied())) }
	restore := func() {
		if err := s.RestoreAt(bytes.NewReader(persistedBytes(t, s)), s.Applied()+10); err != nil {
			t.Fatal(err)
		}
	}

	for step, do := range []func(){churn, restore, deleteOne, upgrade, churn, churn, restore, churn} {
		do()

		for key, want := range least {
			_, at := s.Snapshot().Pair(key)
			if got := min(at.Index, indexOfPrefix(s, key), indexOfPrefix(s, key[:len(key)/2])); got < want {
				t.Fatalf("step %d: %q or a prefix has the index %d, want at least %d", step, key, got, want)
			}
			least[key] = at.Index
		}

		rows := tablesOf(s.Snapshot())
		floors := slices.Collect(rows.versions.rows(byID, floorsBelow("")))
		if rows.tombstones.len() > maxTombstones || len(floors) > maxFloors {
			t.Fatalf("step %d: %d tombstones and %d floors are too many", step, rows.tombstones.len(), len(floors))
		}
	}
}

// Only floors remember the deletion, and they are read from a snapshot.
func TestEveryPrefixKeepsAForgottenDeletion(t *testing.T) {
	const key = "app/flags/\xff/a"
	s := newAtLevel(t, catalog.LevelFloors)
	writeAndDelete(t, s, key)
	deleted := s.Applied()
	for n := range maxTombstones {
		writeAndDelete(t, s, fmt.Sprint("jobs/", n))
	}

	restarted := New()
	if err := restarted.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	for end := 1; end <= len(key); end++ {
		if got := indexOfPrefix(restarted, key[:end]); got != deleted {
			t.Errorf("%q has the index %d, want %d", key[:end], got, deleted)
		}
	}
}
