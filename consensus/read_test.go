package consensus

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

func TestReadModes(t *testing.T) {
	const none, empty, stale, lead = "no leader", "still being loaded", "", ""
	for _, tc := range []struct {
		name    string
		replica func(*testing.T) *Replica
		want    map[catalog.Consistency]string // text of the error, "" for success
		known   bool
	}{
		{"leader", leaderReplica, map[catalog.Consistency]string{catalog.Stale: lead, catalog.Default: lead, catalog.Consistent: lead}, true},
		{"follower of nobody", unjoinedReplica, map[catalog.Consistency]string{catalog.Stale: empty, catalog.Default: none, catalog.Consistent: none}, false},
		{"closed", closedReplica, map[catalog.Consistency]string{catalog.Stale: stale, catalog.Default: none, catalog.Consistent: none}, false},
		{"not started", unstartedReplica, map[catalog.Consistency]string{catalog.Stale: empty, catalog.Default: "not been started", catalog.Consistent: "not been started"}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := tc.replica(t)
			for mode, text := range tc.want {
				f, err := r.Read(testwait.Context(t), mode)
				if text == "" {
					if err != nil || f.KnownLeader != tc.known || tc.known && f.LastContact != 0 || f.LastContact < 0 {
						t.Errorf("mode %v: %+v, %v", mode, f, err)
					}
				} else if catalog.CodeOf(err) != catalog.Unavailable || !strings.Contains(err.Error(), text) {
					t.Errorf("mode %v: %v, want %q", mode, err, text)
				}
				f, err = r.Read(expiredContext(t), mode)
				if mode == catalog.Stale && text == "" && err != nil {
					t.Errorf("stale read waited for a context: %v", err)
				}
				if mode != catalog.Stale && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("mode %v with an expired context: %+v, %v", mode, f, err)
				}
			}
		})
	}
}

// After restarts the log ends in no-ops and barriers, which never reach the FSM. A read must not wait for them, even if
// some are compacted.
func TestReadSkipsNoopsAndBarriers(t *testing.T) {
	cfg := config(t.TempDir())
	cfg.TrailingLogs = 1
	r, _ := leader(t, cfg)
	put(t, r, "k")
	for range 3 {
		if err := r.Snapshot(testwait.Context(t)); err != nil {
			t.Fatal(err)
		}
		r.Close()
		cfg.Transport = listen()
		var st *state.State
		r, st = leader(t, cfg)
		commit := r.raft.Load().CommitIndex()
		if st.Applied() >= commit {
			t.Fatalf("state is at %d of %d: the log does not end as this test wants", st.Applied(), commit)
		}
		for range 2 { // the second read uses the first one's cached result
			if _, err := r.Read(testwait.Context(t), catalog.Consistent); err != nil {
				t.Fatal(err)
			}
		}
		if r.progress.appliedMark.Load() < commit {
			t.Errorf("applied through %d of %d", r.progress.appliedMark.Load(), commit)
		}
		expectKeys(t, st, "k")
	}
}

func TestReadWaitsForTheState(t *testing.T) {
	r, st := leader(t, config(""))
	put(t, r, "k")
	next := st.Applied() + 1
	// Simulate an entry that is committed but not yet applied.
	if err := r.store.Backend().Log.StoreLog(&raft.Log{Index: next, Type: raft.LogCommand}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(testwait.Context(t))
	waiting := make(chan error)
	go func() { waiting <- r.awaitApplied(ctx, next) }()
	cancel()
	if err := <-waiting; !errors.Is(err, context.Canceled) {
		t.Fatalf("reach: %v", err)
	}
	go func() { waiting <- r.awaitApplied(testwait.Context(t), next) }()
	st.Advance(next)
	if err := <-waiting; err != nil {
		t.Fatalf("reach: %v", err)
	}
}
