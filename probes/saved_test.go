package probes

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/restartstate"
)

// restartable returns a Runner that uses the journal in dir. kill simulates a crash and returns the directory that the
// next process finds.
func restartable(t *testing.T, dir string, o *recorder, p probe) (r *Runner, kill func() string) {
	t.Helper()
	j, err := restartstate.Open(dir, "boot1", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	r = newRunner(t, o, nil, func(c *Config) { c.Journal = j })
	r.stubProbe(p)
	return r, func() string {
		next := t.TempDir()
		if err := os.CopyFS(next, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		r.Close()
		o.take()
		return next
	}
}

// TestCountsSurviveRestart restarts the agent between two probes.
func TestCountsSurviveRestart(t *testing.T) {
	for _, c := range []struct {
		name          string
		change        func(*catalog.CheckDefinition)
		status        catalog.Status // initial
		before, after string         // probe results
		want          string         // status after the first probe of the new process
	}{
		{"successes", func(d *catalog.CheckDefinition) { d.SuccessBeforePassing = 3 }, catalog.Critical, "PP", "P", "passing"},
		{"failures", func(d *catalog.CheckDefinition) { d.FailuresBeforeCritical = 3 }, catalog.Passing, "CC", "C", "critical"},
		{"flapping", func(d *catalog.CheckDefinition) { d.FlapLimit = 2 }, catalog.Critical, "PCP", "P", "critical"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				def := tcpCheck("c", 5*time.Second)
				c.change(&def)
				o := &recorder{}
				r, kill := restartable(t, t.TempDir(), o, scripted(c.before))
				r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"c": c.status})
				advance(time.Duration(len(c.before))*5*time.Second - 4*time.Second)
				last := o.take()
				now := last[len(last)-1].status
				r, kill = restartable(t, kill(), o, scripted(c.after))
				r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"c": now})
				advance(500 * time.Millisecond)
				if got := o.statuses(); got != c.want {
					t.Errorf("after %s and a restart: %s, want %s", now, got, c.want)
				}
				kill()
			})
		})
	}
}

// TestDeadlineSurvivesRestart restarts the agent while a check with a TTL of 10 s gets heartbeats.
func TestDeadlineSurvivesRestart(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct {
		name  string
		beats []time.Duration // since the start
		dies  time.Duration
		back  time.Duration
		want  time.Duration // when it turns critical, since the start
	}{
		{"the deadline stays", []time.Duration{2 * sec}, 5 * sec, 6 * sec, 12 * sec},
		{"it is never put forward", []time.Duration{2 * sec, 4 * sec, 6 * sec}, 7 * sec, 8 * sec, 16 * sec},
		{"a heartbeat that nobody could hear is not missed", []time.Duration{1 * sec, 9 * sec}, 16 * sec, 18 * sec, 28 * sec},
		{"nor one whose deadline fell into the restart", []time.Duration{2 * sec}, 11 * sec, 13 * sec, 23 * sec},
		{"silence of more than a minute counts", []time.Duration{2 * sec}, 11 * sec, 100 * sec, 100 * sec},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, o := time.Now(), &recorder{}
				defs := []catalog.CheckDefinition{{ID: "t", TTL: 10 * sec}}
				r, kill := restartable(t, t.TempDir(), o, nil)
				r.Reconcile(defs, nil)
				for _, at := range c.beats {
					advance(time.Until(began.Add(at)))
					if err := r.Update("t", catalog.Passing, "ok"); err != nil {
						t.Fatal(err)
					}
				}
				advance(time.Until(began.Add(c.dies)))
				dir := kill()
				advance(time.Until(began.Add(c.back)))
				r, _ = restartable(t, dir, o, nil)
				r.Reconcile(defs, map[string]catalog.Status{"t": catalog.Passing})
				advance(5 * time.Minute)
				got := o.take()
				if len(got) != 1 || got[0].seen.Sub(began) != c.want || got[0].output != "TTL expired: no update within 10s. Last output: ok" {
					t.Errorf("reported %+v, want one failure after %v", got, c.want)
				}
			})
		})
	}
}

// An instance that was prompt takes 2 s, and a reboot does not help. The agent is back before the program.
func TestARebootMakesNoSlowInstanceSound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		dir := t.TempDir()

		// boot runs the agent for a minute, and returns its last report. The first five probes differ from the others.
		boot := func(first probe) report {
			probes := 0
			reply := func(ctx context.Context, def *catalog.CheckDefinition) Result {
				probes++
				if probes <= 5 {
					return first(ctx, def)
				}
				return (&spy{takes: 2 * time.Second}).probe(ctx, def)
			}

			r, kill := restartable(t, dir, o, reply)
			r.kinds[catalog.KindHTTP] = periodic(10*time.Second, stateless(reply))
			r.Reconcile([]catalog.CheckDefinition{fastCheck("c")}, map[string]catalog.Status{"c": catalog.Passing})
			advance(time.Minute)

			reports := o.take()
			dir = kill()
			return reports[len(reports)-1]
		}
		refused := func(context.Context, *catalog.CheckDefinition) Result {
			return Result{Status: catalog.Critical, Unanswered: true, Refused: true}
		}

		before := boot((&spy{}).probe)
		after := boot(refused)
		if before.condition != health.Late || after.condition != health.Late {
			t.Errorf("the condition is %q before the reboot and %q after it, want late for both", before.condition, after.condition)
		}
	})
}
