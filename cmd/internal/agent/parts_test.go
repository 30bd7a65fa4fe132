package agent

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestClosersUnwindInReverse(t *testing.T) {
	var c closers
	var order []string
	bad := errors.New("stuck")
	for _, name := range []string{"raft", "dns", "http"} {
		c.add(name, func() error {
			order = append(order, name)
			if name == "dns" {
				return bad
			}
			return nil
		})
	}
	err := c.closeAll()
	if got := strings.Join(order, " "); got != "http dns raft" {
		t.Errorf("closed in order %q", got)
	}
	if !errors.Is(err, bad) || !strings.Contains(err.Error(), "close dns") {
		t.Errorf("error %v", err)
	}
	if c.closeAll() != nil || len(order) != 3 {
		t.Error("a second closeAll did something")
	}
}

func TestWitness(t *testing.T) {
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
		w.record("b", catalog.Critical, time.Now()) // already critical, so not measured
		w.record("a", catalog.Critical, time.Now())
		w.record("gone", catalog.Critical, time.Now())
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
