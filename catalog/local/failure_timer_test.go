package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
)

func TestFailureTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		set := func(id string, s catalog.Status) {
			t.Helper()
			_, err := state.Apply(state.Applied()+1, &command.Register{
				Node:   catalog.Node{Name: "n1", Address: "10.0.0.1"},
				Checks: []*catalog.Check{{ID: id, Status: s}},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		set("a", catalog.Passing)
		set("b", catalog.Critical)
		var seen []time.Duration
		w := newFailureTimer("n1", state.Snapshot, func(d time.Duration) { seen = append(seen, d) })
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { w.run(ctx); close(done) }()
		failure := health.Result{Status: catalog.Critical, Seen: time.Now()}
		w.record("b", failure) // already critical, so not measured
		w.record("a", failure)
		w.record("gone", failure)
		time.Sleep(30 * time.Millisecond) // virtual time
		set("a", catalog.Critical)
		synctest.Wait()
		if len(seen) != 1 || seen[0] != 30*time.Millisecond {
			t.Errorf("observed %v, want one failure of 30ms", seen)
		}
		time.Sleep(2 * maxFailureWait)
		set("b", catalog.Passing)
		synctest.Wait()
		if len(w.pending) != 0 {
			t.Errorf("still waits for %v", w.pending)
		}
		cancel()
		<-done
	})
}
