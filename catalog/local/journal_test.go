package local

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/restartstate"
)

// process is one run of an agent on a directory.
type process struct {
	*Store
	journal *restartstate.Journal
	dir     string
}

func startProcess(t *testing.T, dir, boot string, tune ...func(*Config)) *process {
	t.Helper()
	j, err := restartstate.Open(dir, boot, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(func() { j.Close() })
	tune = append(tune, func(c *Config) { c.Journal = j })
	return &process{open(t, dir, tune...), j, dir}
}

// killed returns a copy of the directory as a kill at this moment would leave it.
func (l *process) killed(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(l.dir)))
	return dir
}

func tcp(id string) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, TCP: "127.0.0.1:1", Interval: 10 * time.Second}
}

// The test covers every kind and origin of check. All pass, except one that warns.
func TestStateSurvivesRestart(t *testing.T) {
	const all = "cfg web | _service_maintenance:cfg=c alias=p cfgttl=p node=w tcp=p ttl=p"
	for _, c := range []struct {
		name string
		boot string
		away time.Duration
		want string
	}{
		{"back within a second", "boot1", time.Second, all},
		{"back after two minutes", "boot1", 2 * time.Minute, "cfg web | _service_maintenance:cfg=c alias=p cfgttl=p node=c tcp=c ttl=p"},
		{"after a reboot", "boot2", time.Second, "cfg web | _service_maintenance:cfg=c alias=c cfgttl=c node=c tcp=c ttl=c"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alias := catalog.CheckDefinition{ID: "alias", AliasService: "cfg"}
				config := []catalog.ServiceDefinition{svc("cfg", ttl("cfgttl"))}
				a := startProcess(t, t.TempDir(), "boot1")
				load(t, a.Store, config)
				must(t, a.Register(svc("web", tcp("tcp"), ttl("ttl"), alias), false), a.RegisterCheck(tcp("node")),
					a.SetMaintenance("cfg", true, "", 0))
				for _, id := range []string{"cfgttl", "tcp", "ttl", "alias"} {
					must(t, a.Report(id, health.Result{Status: catalog.Passing, Output: "fine", Seen: time.Now()}))
				}
				must(t, a.Report("node", health.Result{Status: catalog.Warning, Output: "so so", Seen: time.Now()}))
				time.Sleep(30 * time.Millisecond)
				synctest.Wait()
				if got := summary(a.Store); got != all {
					t.Fatalf("before the restart: %s", got)
				}
				dir := a.killed(t)
				time.Sleep(c.away)
				b := startProcess(t, dir, c.boot)
				load(t, b.Store, config)
				if got := summary(b.Store); got != c.want {
					t.Errorf("got  %s\nwant %s", got, c.want)
				}
			})
		})
	}
}

func TestTransitionsSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", ttl("c")), false), a.Report("c", health.Result{Status: catalog.Passing, Output: "up", Seen: time.Now()}))
		passed := time.Now()
		time.Sleep(time.Hour)
		b := startProcess(t, a.killed(t), "boot1")
		s, _ := b.CheckState("c")
		if s.Status != catalog.Passing || s.Output != "up" || s.OrBefore || !s.Since.Equal(passed) || len(s.Transitions) != 1 {
			t.Errorf("after the restart: %+v", s)
		}
	})
}

// A configured check is edited while the agent is down.
func TestEditedWhileTheAgentIsDown(t *testing.T) {
	for downtime, want := range map[time.Duration]string{time.Second: "| a=p b=p", time.Hour: "| a=p b=c"} {
		synctest.Test(t, func(t *testing.T) {
			a := startProcess(t, t.TempDir(), "boot1")
			load(t, a.Store, nil, ttl("a"), ttl("b"))
			must(t, a.Report("a", health.Result{Status: catalog.Passing, Seen: time.Now()}), a.Report("b", health.Result{Status: catalog.Passing, Seen: time.Now()}))
			<-time.After(time.Second)
			dir := a.killed(t)
			<-time.After(downtime)
			b, edited := startProcess(t, dir, "boot1"), ttl("b")
			edited.Notes = "new"
			load(t, b.Store, nil, ttl("a"), edited)
			if got := summary(b.Store); got != want {
				t.Errorf("after %v: %s, want %s", downtime, got, want)
			}
		})
	}
}

// The agent restarts every minute while a check is critical.
func TestDeregisterTimerSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ttl("c")
		c.DeregisterCriticalServiceAfter = 10 * time.Minute
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", c), false))
		for range 9 {
			time.Sleep(time.Minute)
			if gone := a.Reap(time.Now()); gone != nil {
				t.Fatalf("too early: %v", gone)
			}
			synctest.Wait() // let the journal finish writing
			a = startProcess(t, a.killed(t), "boot1")
		}
		synctest.Wait()
		dir := a.killed(t)
		time.Sleep(time.Hour) // downtime does not count
		a = startProcess(t, dir, "boot1")
		if gone := a.Reap(time.Now()); gone != nil {
			t.Fatalf("time without an agent counts: %v", gone)
		}
		time.Sleep(time.Minute + 10*exitTimePrecision) // each of the ten kills may lose this much
		if gone := a.Reap(time.Now()); len(gone) != 1 {
			t.Errorf("still there after 10 minutes: %v", summary(a.Store))
		}
	})
}

// exitTimePrecision is how precisely a journal knows when its process ended.
const exitTimePrecision = 10 * time.Second

func TestStatusWithoutANewResultIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", tcp("heard"), tcp("not"), ttl("ttl")), false))
		for _, id := range []string{"heard", "not", "ttl"} {
			must(t, a.Report(id, health.Result{Status: catalog.Passing, Seen: time.Now()}))
		}
		time.Sleep(time.Second)
		b := startProcess(t, a.killed(t), "boot1")
		must(t, b.Report("heard", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		time.Sleep(maxResumeAge - time.Second)
		b.Reap(time.Now())
		if got := summary(b.Store); got != "web | heard=p not=p ttl=p" {
			t.Errorf("too early: %s", got)
		}
		time.Sleep(time.Second)
		b.Reap(time.Now())
		if got := summary(b.Store); got != "web | heard=p not=c ttl=p" {
			t.Error(got)
		}
	})
}

func TestDeregisteredCheckStartsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", ttl("c")), false), a.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		time.Sleep(time.Second)
		must(t, a.Deregister("web"))
		b := startProcess(t, a.killed(t), "boot1") // before the journal was written
		load(t, b.Store, nil)
		must(t, b.Register(svc("web", ttl("c")), false))
		if got := summary(b.Store); got != "web | c=c" {
			t.Error(got)
		}
	})
}

func TestGapSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startProcess(t, t.TempDir(), "boot1")
		must(t, a.Register(svc("web", tcp("c")), false), a.Report("c", health.Result{Status: catalog.Critical, Condition: health.Unconfirmed, Seen: time.Now()}))
		time.Sleep(time.Second)
		if c := startProcess(t, a.killed(t), "boot1").Checks()[0]; c.Condition != health.Unconfirmed {
			t.Errorf("after the restart: %+v", c)
		}
	})
}
