package local

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

func fast(id string) catalog.CheckDefinition { return catalog.CheckDefinition{ID: id, HTTP: "/health"} }

func TestFastChecksSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	alone := catalog.CheckDefinition{ID: "alone", ServiceID: "web", GRPC: "h:1", Timeout: 3 * time.Second, Token: "secret"}
	written := catalog.CheckDefinition{ID: "written", HTTP: "/", Interval: catalog.FastInterval, Timeout: catalog.FastTimeout}

	s := open(t, dir)
	must(t, s.Register(svc("web", fast("c"), written), false), s.RegisterCheck(alone))
	if row := s.Check("c"); row.Interval != "1s" || row.Timeout != "10s" {
		t.Errorf("the catalog gets the interval %q and the timeout %q", row.Interval, row.Timeout)
	}

	if got, want := open(t, dir).Definitions(), s.Definitions(); !reflect.DeepEqual(got, want) || !got[1].IsFast() {
		t.Errorf("after the restart: %+v, want %+v", got, want)
	}
}

func TestLatenessIsSynced(t *testing.T) {
	sound := health.Result{Status: catalog.Passing}
	slow := health.Result{Status: catalog.Passing, Condition: health.Late, LateCause: catalog.Slow}
	flaky := health.Result{Status: catalog.Passing, Condition: health.Late, LateCause: catalog.Flaky}

	// The results have no output, as with discard_check_output. So only the field can tell the causes apart.
	const want = "slow/1 flaky/1 slow/1 sound/1"
	inBubble(t, nil, func(b *fixture) {
		_, err := b.Apply(t.Context(), &command.SetLevel{Level: catalog.Level})
		must(t, err, b.store.Register(svc("a", fast("c")), false), b.store.Report("c", sound))
		time.Sleep(time.Minute)

		var got []string
		for _, res := range []health.Result{slow, flaky, slow, sound} {
			before := b.applied()
			must(t, b.store.Report("c", res))
			time.Sleep(5 * time.Minute)

			grade := health.GradeOf(b.state.Snapshot().Check(self.Name, "c"))
			word := [...]string{health.Sound: "sound", health.Flaky: "flaky", health.Slow: "slow"}[grade]
			got = append(got, fmt.Sprint(word, "/", b.applied()-before))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the grades, with the writes for each, are %q, want %q", got, want)
		}
	})
}

func TestLatenessEndsWithTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", fast("c")), false))
		must(t, a.Report("c", health.Result{Status: catalog.Passing, Condition: health.Late, Seen: time.Now()}))
		time.Sleep(time.Second)

		if c := startProcess(t, a.killed(t), "boot1").Checks()[0]; c.Status != catalog.Passing || c.Condition != "" {
			t.Errorf("after the restart: %+v", c)
		}
	})
}

func TestANewKindOfFailureSendsItsOutput(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		b.store.cfg.UpdateInterval = 5 * time.Minute
		must(t, b.store.Register(svc("a", fast("c")), false))

		for _, step := range []struct {
			name         string
			reply        catalog.Status
			output, want string
		}{
			{"the port closes", "", "refused", "refused"},
			{"a new version answers with an error", catalog.Critical, "500", "500"},
			{"another error waits for the interval", catalog.Critical, "503", "500"},
			{"the program hangs", "", "timeout", "timeout"},
			{"another failure without a reply waits too", "", "refused", "timeout"},
		} {
			must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Reply: step.reply, Output: step.output}))
			time.Sleep(2 * time.Second)

			if got := b.state.Snapshot().Check(self.Name, "c").Output; got != step.want {
				t.Errorf("%s: the catalog has the output %q, want %q", step.name, got, step.want)
			}
		}
	})
}

func TestACrashLoopCausesFewWrites(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		b.store.cfg.UpdateInterval = time.Hour
		must(t, b.store.Register(svc("a", fast("c")), false))
		time.Sleep(time.Second)

		report := func(reply catalog.Status, output string) {
			must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Reply: reply, Output: output}))
			time.Sleep(time.Second)
		}

		before := b.applied()
		for range 300 {
			report("", "refused")
			report(catalog.Critical, "503")
		}
		if writes := b.applied() - before; writes > 20 {
			t.Errorf("%d writes in ten minutes, want at most 20", writes)
		}

		for _, lasting := range []health.Result{{Output: "refused"}, {Reply: catalog.Critical, Output: "500"}} {
			for range maxKindPause/time.Second + 1 {
				report(lasting.Reply, lasting.Output)
			}
			if got := b.state.Snapshot().Check(self.Name, "c").Output; got != lasting.Output {
				t.Errorf("a minute after the loop has ended in %q, the catalog has %q", lasting.Output, got)
			}
		}
	})
}
