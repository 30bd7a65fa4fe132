package logstore

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Entries whose write failed are removed, and all others must still be there.
func TestReconcileLogEnd(t *testing.T) {
	log := func(n int) *raft.InmemStore {
		s := raft.NewInmemStore()
		for i := 1; i <= n; i++ {
			s.StoreLog(&raft.Log{Index: uint64(i), Term: 2})
		}
		return s
	}
	for _, tc := range []struct {
		name string
		want logEnd
		has  int
		last uint64 // 0 if the log is refused
	}{
		{"all is there", logEnd{Position{5, 2}, 5}, 5, 5},
		{"the failed write arrived", logEnd{Position{5, 2}, 5}, 7, 5},
		{"the end is lost", logEnd{Position{5, 2}, 5}, 4, 0},
		{"other entries", logEnd{Position{5, 3}, 5}, 5, 0},
		{"all is lost", logEnd{Position{5, 2}, 5}, 0, 0},
		{"the truncation failed", logEnd{Position{5, 2}, 3}, 5, 5},
		{"the truncation arrived", logEnd{Position{5, 2}, 3}, 3, 3},
		{"the truncation took too much", logEnd{Position{5, 2}, 3}, 2, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			found, err := tc.want.reconcile(log(tc.has), 1)
			if lost := errors.Is(err, errLostEntries); lost != (tc.last == 0) || err != nil && !lost {
				t.Errorf("error %v", err)
			}
			if err == nil && (found.last.Index != tc.last || found.minIndex != tc.last) {
				t.Errorf("the log ends at %+v, want %d", found, tc.last)
			}
		})
	}
	if _, err := (logEnd{Position{5, 2}, 5}).reconcile(log(0), 5); err != nil {
		t.Errorf("a snapshot has all entries: %v", err)
	}
}
