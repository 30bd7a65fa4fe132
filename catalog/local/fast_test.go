package local

import (
	"bytes"
	"encoding/json"
	"reflect"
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

// Releases up to level 5 read the first value of a file, and those of levels 6 and 7 the second.
func TestOlderReleasesFindTheTimesOfAFastCheck(t *testing.T) {
	data, err := encodeRecord(record{Service: new(svc("web", fast("c")).Normalize())})
	must(t, err)

	_, body, _ := bytes.Cut(data, []byte("\n"))
	values := json.NewDecoder(bytes.NewReader(body))
	for n := range 2 {
		var r record
		must(t, values.Decode(&r))

		if c := r.Service.Checks[0]; c.Interval != time.Second || c.Timeout != 10*time.Second || len(r.Fast) != n {
			t.Errorf("value %d has the interval %v, the timeout %v and %d originals", n, c.Interval, c.Timeout, len(r.Fast))
		}
	}
}

func TestLatenessIsSynced(t *testing.T) {
	for level, want := range map[int]int{catalog.LevelLate - 1: 0, catalog.LevelLate: 1} {
		inBubble(t, nil, func(b *fixture) {
			b.store.cfg.StoresLate = func() bool { return level >= catalog.LevelLate }
			_, err := b.Apply(t.Context(), &command.SetLevel{Level: level})
			must(t, err, b.store.Register(svc("a", fast("c")), false))

			report := func(is catalog.Condition) (late bool, writes int) {
				before := b.applied()
				must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Condition: is}))
				time.Sleep(5 * time.Minute)
				return health.IsLate(b.state.Snapshot().Check(self.Name, "c")), b.applied() - before
			}

			report("")
			if late, writes := report(health.Late); late != (want > 0) || writes != want {
				t.Errorf("level %d: late is %v after %d writes", level, late, writes)
			}
			if late, writes := report(""); late || writes != want {
				t.Errorf("level %d, when it is prompt: late is %v after %d writes", level, late, writes)
			}
		})
	}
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

// The cause is in the output, whose changes otherwise wait for minutes.
func TestCauseOfLatenessIsSynced(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		_, err := b.Apply(t.Context(), &command.SetLevel{Level: catalog.LevelLate})
		must(t, err, b.store.Register(svc("a", fast("c")), false))

		for _, step := range []struct {
			output string
			want   health.LateCause
		}{
			{"HTTP GET /: 200 OK", health.Slow},
			{health.RelapseOutput("HTTP GET /: 503"), health.Relapse},
			{"HTTP GET /: 200 OK Output: relapse: none", health.Slow},
			{"", ""},
		} {
			must(t, b.store.Report("c", health.Result{Status: catalog.Passing, Condition: health.Late, Output: step.output}))
			time.Sleep(time.Second)

			if got := health.CauseOfLate(b.state.Snapshot().Check(self.Name, "c")); got != step.want {
				t.Errorf("after the output %q, the catalog has the cause %q, want %q", step.output, got, step.want)
			}
		}
	})
}
