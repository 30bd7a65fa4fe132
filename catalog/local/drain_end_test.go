package local

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/sockets"
	"muster/metrics"
	"muster/probes"
)

// deployment is a host with the instance web, which it probes every minute, and the instance plain, which has a TTL
// check. It is also the network of the probes.
type deployment struct {
	sockets.Network
	*host
	program atomic.Value // "works", "fails" or "is slow"
}

func (d *deployment) Dial(ctx context.Context, _ *net.Dialer, _, _ string) (net.Conn, error) {
	switch d.program.Load() {
	case "fails":
		return nil, errors.New("refused")
	case "is slow":
		select {
		case <-time.After(5 * time.Second):
		case <-ctx.Done():
		}
	}

	conn, other := net.Pipe()
	return conn, other.Close()
}

func newDeployment(t *testing.T) *deployment {
	d := &deployment{host: newHost(t, 1)}
	d.program.Store("works")

	runner := probes.New(probes.Config{
		Report: d.Report, State: d.state, Network: d,
		Logger: slog.New(slog.DiscardHandler), Metrics: metrics.New(metrics.Build{}).Checks,
	})
	t.Cleanup(runner.Close)
	d.runner = runner

	d.register(catalog.CheckDefinition{})
	must(t, d.Register(nil, svc("plain", ttl("beat")), false))
	d.do("1s")
	return d
}

func (d *deployment) register(port catalog.CheckDefinition) {
	port.ID = "port"
	port.TCP = "192.0.2.1:80"
	port.Interval = cmp.Or(port.Interval, time.Minute)
	must(d.tb, d.Register(nil, svc("web", port), false))
}

// do takes steps, which are separated by commas.
func (d *deployment) do(steps string) {
	for step := range strings.SplitSeq(steps, ", ") {
		verb, object, _ := strings.Cut(step, " ")
		id := strings.TrimPrefix(object, "node")

		var err error
		switch verb {
		case "it":
			d.program.Store(object)
		case "drain":
			_, err = d.Drain(nil, id, "")
		case "enable", "disable":
			err = d.SetMaintenance(nil, id, verb == "enable", "", 0)
		case "end":
			err = d.EndDrain(nil, id)
		case "register":
			d.register(catalog.CheckDefinition{})
		case "threshold":
			d.register(catalog.CheckDefinition{FailuresBeforeCritical: 3})
		case "observers":
			d.register(catalog.CheckDefinition{Observers: 3})
		case "rare":
			rare := catalog.CheckDefinition{ID: "rare", ServiceID: "web", Name: "rare", TCP: "192.0.2.1:80"}
			rare.Interval = 10 * time.Minute
			rare.Status = catalog.Passing
			err = d.RegisterCheck(nil, rare)
		case "often":
			d.register(catalog.CheckDefinition{Interval: time.Second})
		case "remove":
			err = d.DeregisterCheck(nil, id)
			d.store.Reap(time.Now())
		default:
			var passes time.Duration
			passes, err = time.ParseDuration(step)
			time.Sleep(passes)
		}
		must(d.tb, err)
		synctest.Wait()
	}
}

// obstacles lists all maintenance, and the checks of web that are critical.
func (d *deployment) obstacles() string {
	var ids []string
	for _, c := range d.Checks() {
		if c.IsMaintenance() || (c.ID != "beat" && c.Status == catalog.Critical) {
			ids = append(ids, c.ID)
		}
	}
	return strings.Join(ids, " ")
}

func TestTheEndOfADrain(t *testing.T) {
	const drained = "_service_maintenance:web"

	for _, row := range []struct{ name, steps, want string }{
		{"a good version is back at once", "drain web, disable web", ""},
		{"the wait makes no check critical", "drain web, it fails, disable web, 50s", drained},
		{"nor does a program that registers itself", "drain web, it fails, disable web, register, 50s", drained},
		{"a slow start is noticed soon", "drain web, it fails, disable web, 1s, it works, 1s", ""},
		{"a broken version becomes a failure", "drain web, it fails, disable web, 60s", "port"},
		{"and returns when it works", "drain web, it fails, disable web, 60s, it works, 60s", ""},
		{"a failure below the threshold", "threshold, drain web, it fails, disable web, 90s", drained},
		{"a failure that is only one vote", "observers, drain web, it fails, disable web, 5m", drained + " port"},
		{"a probe of the former program", "drain web, it is slow, 60s, it fails, disable web, 10s", drained},
		{"a failure during the drain", "drain web, it fails, 60s, it works, disable web", ""},
		{"a rare check hides no broken version", "often, rare, 11m, drain web, it fails, disable web, 2s", "port"},
		{"and delays no slow start", "often, rare, 11m, drain web, it fails, disable web, 33s, it works, 5s", ""},
		{"a rare check that has failed is probed", "often, rare, drain web, it fails, 11m, it works, disable web", ""},
		{"and keeps a broken version out", "often, rare, drain web, it fails, 11m, disable web", "port rare"},
		{"ended twice", "drain web, it fails, disable web, disable web", drained},
		{"drained again", "drain web, it fails, disable web, drain web, it works, 5m", drained},
		{"maintenance replaces the wait", "drain web, it fails, disable web, enable web, it works, 5m", drained},
		{"ordinary maintenance", "enable web, it fails, disable web", ""},
		{"ending only a drain", "drain web, end web", ""},
		{"has the same wait", "drain web, it fails, end web, 50s", drained},
		{"and keeps maintenance from before the drain", "enable web, drain web, end web, 5m", drained},
		{"or from during the drain", "drain web, enable web, end web, 5m", drained},
		{"no probe", "drain plain, disable plain", ""},
		{"the check is removed", "drain web, it fails, disable web, remove port", ""},
		{"a node", "drain node, disable node", ""},
		{"only the broken instance of a node waits", "drain node, it fails, disable node", drained},
		{"an instance's drain outlasts the node's", "drain node, drain web, disable node, 5m", drained},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDeployment(t)
				d.do(row.steps)
				if got := d.obstacles(); got != row.want {
					t.Errorf("after %s: %q is critical, want %q", row.steps, got, row.want)
				}
			})
		})
	}
}

func TestTheEndOfADrainHasACondition(t *testing.T) {
	for steps, want := range map[string]catalog.Condition{
		"drain web":                                    "",
		"drain web, it fails, disable web":             health.DrainOver,
		"drain node, it fails, disable node":           health.DrainOver,
		"drain web, it fails, disable web, register":   health.DrainOver,
		"drain web, it fails, disable web, drain web":  "",
		"drain web, it fails, disable web, enable web": "",
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDeployment(t)
			d.do(steps)

			if got := d.store.Check("_service_maintenance:web").Condition; got != want {
				t.Errorf("after %s, the maintenance has the condition %q, want %q", steps, got, want)
			}
		})
	}
}

// The instance cfg is from a file, and web from the API. Both have a passing probe. plain has none.
func TestARestartEndsADrainWithTheSameWait(t *testing.T) {
	for _, row := range []struct{ name, steps, inMaintenance string }{
		{"no drain", "restart", ""},
		{"during a drain", "drain web, restart", "web"},
		{"of an instance from a file", "drain cfg, restart", "cfg"},
		{"during the wait", "drain web, disable web, restart", "web"},
		{"after the wait", "drain web, disable web, pass web, restart", ""},
		{"a probe ends it", "drain web, restart, pass web", ""},
		{"two restarts", "drain web, restart, restart", "web"},
		{"no probe", "drain plain, restart", ""},
		{"a node", "drain node, restart", "cfg web"},
		{"its drain counts once", "drain node, restart, pass web, restart", "cfg"},
		{"other maintenance stays", "enable cfg, drain node, restart, pass cfg, pass web, restart", "cfg"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := []catalog.ServiceDefinition{svc("cfg", tcp("cfg")), svc("plain", ttl("beat"))}
				agent := startProcess(t, t.TempDir(), "boot")
				load(t, agent.Store, config)
				must(t, agent.Register(svc("web", tcp("web")), false))

				for step := range strings.SplitSeq("pass cfg, pass web, "+row.steps, ", ") {
					verb, object, _ := strings.Cut(step, " ")
					id := strings.TrimPrefix(object, "node")

					var err error
					switch verb {
					case "drain":
						_, err = agent.Drain(id, "")
					case "enable":
						err = agent.SetMaintenance(id, true, "", 0)
					case "disable":
						_, err = agent.endMaintenance(id, false)
					case "pass":
						probe := catalog.LastProbe{Started: time.Now(), Result: catalog.Passing}
						err = agent.Report(id, health.Result{Status: catalog.Passing, Seen: time.Now(), Probe: probe})
					case "restart":
						agent = startProcess(t, agent.killed(t), "boot")
						load(t, agent.Store, config)
					}
					must(t, err)

					agent.Reap(time.Now())
					time.Sleep(50 * time.Millisecond) // for the journal
					synctest.Wait()
				}

				var ids []string
				for _, c := range agent.Checks() {
					if c.IsMaintenance() {
						ids = append(ids, strings.TrimPrefix(c.ID, catalog.ServiceMaintenancePrefix))
					}
				}
				if got := strings.Join(ids, " "); got != row.inMaintenance {
					t.Errorf("after %s: %q is in maintenance, want %q", row.steps, got, row.inMaintenance)
				}
			})
		})
	}
}

func TestADrainOutlastsTheCacheOfNginx(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wait, err := newHost(t, 1).Drain(nil, "", "")
		if err != nil || wait != 3*time.Second {
			t.Errorf("the wait is %v, and the error %v", wait, err)
		}
	})
}

// recheckLog is a prober that only records the requests for extra probes.
type recheckLog struct {
	Prober
	rechecked []string
}

func (l *recheckLog) Recheck(checkID string) { l.rechecked = append(l.rechecked, checkID) }

// withChecks returns the instance web. Each word is a check, and also its ID: an interval, "fast" or "ttl". The prefix
// "tag-" makes it the check of a tag.
func withChecks(words string) catalog.ServiceDefinition {
	def := svc("web")
	for word := range strings.FieldsSeq(words) {
		kind, ofTag := strings.CutPrefix(word, "tag-")

		check := catalog.CheckDefinition{HTTP: "http://192.0.2.1/"}
		check.Interval, _ = time.ParseDuration(kind) // a fast check has none
		if kind == "ttl" {
			check = ttl("")
		}

		if ofTag {
			def.TagRules = append(def.TagRules, catalog.TagRuleDefinition{Tag: word, Check: &check})
			continue
		}
		check.ID = word
		def.Checks = append(def.Checks, check)
	}
	return def
}

// idsOf returns the sorted IDs of the checks that words of withChecks stand for.
func idsOf(words string) (ids []string) {
	for word := range strings.FieldsSeq(words) {
		if strings.HasPrefix(word, "tag-") {
			word = catalog.TagCheckID("web", word)
		}
		ids = append(ids, word)
	}
	slices.Sort(ids)
	return ids
}

// wantJudges requires that web waits for exactly these checks, and lets them pass one by one.
func wantJudges(t *testing.T, s *Store, checks, judges []string) {
	t.Helper()
	for {
		awaited := slices.DeleteFunc(slices.Clone(checks), func(id string) bool {
			state, _ := s.CheckState(id)
			return !state.Awaited
		})
		if !slices.Equal(awaited, judges) {
			t.Errorf("the awaited checks are %q, want %q", awaited, judges)
		}

		if waits := s.Check(maintenanceID("web")) != nil; waits != (len(judges) > 0) {
			t.Fatalf("in maintenance: %t, while the probes of %q are missing", waits, judges)
		}
		if len(judges) == 0 {
			return
		}

		probe := catalog.LastProbe{Started: time.Now(), Result: catalog.Passing}
		must(t, s.Report(judges[0], health.Result{Status: catalog.Passing, Seen: time.Now(), Probe: probe}))
		s.finishDrain("web")
		judges = judges[1:]
	}
}

func TestTheJudgesOfADrain(t *testing.T) {
	for _, row := range []struct{ name, checks, judges string }{
		{"a rare check beside a fast one is skipped", "fast 10m", "fast"},
		{"30 s is frequent, and more is rare", "30s 31s", "30s"},
		{"all frequent checks judge", "fast 10s 1m", "fast 10s"},
		{"rare checks judge if there is no other", "1m 10m", "1m 10m"},
		{"a TTL check replaces no probe", "ttl 10m", "10m"},
		{"nor does the check of a tag", "tag-1s 10m", "tag-1s 10m"},
		{"the check of a tag is never skipped", "fast 10m tag-5m", "fast tag-5m"},
	} {
		checks := idsOf(row.checks)
		judges := idsOf(row.judges)

		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHost(t, 1)
				must(t, h.store.Register(withChecks(row.checks), false))
				prober := &recheckLog{Prober: h.runner}
				h.runner = prober
				for _, id := range checks {
					must(t, h.store.Report(id, health.Result{Status: catalog.Passing, Seen: time.Now()}))
				}

				_, err := h.Drain(nil, "web", "")
				must(t, err, h.SetMaintenance(nil, "web", false, "", 0))

				slices.Sort(prober.rechecked)
				if !slices.Equal(prober.rechecked, judges) {
					t.Errorf("%q get extra probes, want %q", prober.rechecked, judges)
				}
				wantJudges(t, h.store, checks, judges)
			})
		})

		t.Run(row.name+", after a restart", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				agent := startProcess(t, t.TempDir(), "boot")
				must(t, agent.Register(withChecks(row.checks), false))
				_, err := agent.Drain("web", "")
				must(t, err)
				pause(50 * time.Millisecond) // for the journal

				agent = startProcess(t, agent.killed(t), "boot")
				wantJudges(t, agent.Store, checks, judges)
			})
		})
	}
}
