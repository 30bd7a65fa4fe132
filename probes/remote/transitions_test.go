package remote

import (
	"log/slog"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/restartstate"
)

// An observer keeps each status change of a target, with time and reason, while the target is assigned to it.
func TestTransitions(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		o := b.by["a1"]
		b.do(t, externalRow("ext", catalog.CheckDefinition{})) // registered as critical
		b.wait()
		row := func() *catalog.Check { return b.state.Snapshot().Check("ext", "up") }
		began := time.Now()
		s, ok := o.CheckState(row())
		if !ok || s.Status != catalog.Critical || !s.OrBefore || s.Transitions != nil {
			t.Errorf("before the first probe: %+v, %v", s, ok)
		}
		report := func(s catalog.Status, output string) {
			b.advance(time.Minute)
			if err := o.Report(b.probers["a1"].watched()[0], health.Result{Status: s, Output: output, Seen: time.Now()}); err != nil {
				t.Fatal(err)
			}
		}
		report(catalog.Passing, "connected")
		report(catalog.Passing, "connected again")
		report(catalog.Critical, "refused\nby all")
		o.ReportInconclusive(b.probers["a1"].watched()[0], "not allowed")
		if s, _ = o.CheckState(row()); s.Status != "" || s.Output != "not allowed" || len(s.Transitions) != 2 {
			t.Errorf("while it abstains: %+v", s)
		}
		report(catalog.Critical, "refused")
		s, ok = o.CheckState(row())
		want := []catalog.Transition{
			{At: began.Add(time.Minute), From: catalog.Critical, To: catalog.Passing, Reason: "connected"},
			{At: began.Add(3 * time.Minute), From: catalog.Passing, To: catalog.Critical, Reason: "refused"},
		}
		if !ok || len(s.Transitions) != 2 || s.OrBefore || !s.Since.Equal(want[1].At) || s.Status != catalog.Critical || s.Output != "refused" {
			t.Fatalf("%+v", s)
		}
		for i, w := range want {
			if got := s.Transitions[i]; !got.At.Equal(w.At) || got.From != w.From || got.To != w.To || got.Reason != w.Reason {
				t.Errorf("transition %d: %+v, want %+v", i, got, w)
			}
		}
		for range 3 * catalog.MaxTransitions {
			report(catalog.Passing, "")
			report(catalog.Critical, "")
		}
		if s, _ = o.CheckState(row()); len(s.Transitions) != catalog.MaxTransitions {
			t.Errorf("%d transitions are kept", len(s.Transitions))
		}

		old := row()
		b.do(t, &command.Deregister{Node: "ext"})
		b.wait()
		if s, ok := o.CheckState(old); ok || len(o.statusLogs) != 0 {
			t.Errorf("removed target: %+v, %d status logs", s, len(o.statusLogs))
		}
	})
}

// TestTransitionsSurviveRestart restarts an observer whose target is critical and due for deregistration.
func TestTransitionsSurviveRestart(t *testing.T) {
	inBubble(t, []string{"a1"}, func(b *testCluster) {
		b.stop["a1"]()
		dir := t.TempDir()
		restart := func() *restartstate.Journal {
			j, err := restartstate.Open(dir, "boot1", slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			b.journal = j
			b.start("a1")
			b.wait()
			return j
		}
		j := restart()
		b.do(t, externalRow("ext", catalog.CheckDefinition{DeregisterCriticalServiceAfter: 10 * time.Minute}))
		b.wait()
		b.report("a1", "ext", catalog.Passing)
		b.report("a1", "ext", catalog.Critical)
		failed := time.Now()
		for range 9 {
			b.advance(time.Minute)
			b.stop["a1"]()
			j.Close()
			j = restart()
		}
		row := b.state.Snapshot().Check("ext", "up")
		if row == nil {
			t.Fatal("removed too early")
		}
		if s, _ := b.by["a1"].CheckState(row); len(s.Transitions) != 2 || s.OrBefore || failed.Sub(s.Since) > time.Second {
			t.Errorf("after the restarts: %+v", s)
		}
		b.advance(time.Minute + 2*time.Second)
		if b.state.Snapshot().Check("ext", "up") != nil {
			t.Error("the time before a restart does not count")
		}
		b.stop["a1"]()
		b.stop["a1"] = func() {}
		j.Close()
	})
}
