package timeline

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	_ "muster/contrib/testkit/testseed"
)

func drawCommand(t *rapid.T) command.Command {
	on := rapid.SampledFrom([]string{"n1", "n2", "N2"}).Draw(t, "node")
	id := rapid.SampledFrom([]string{"web-1", "web-2", "db-1"}).Draw(t, "instance")
	to := rapid.SampledFrom([]catalog.Status{catalog.Passing, catalog.Warning, catalog.Critical}).Draw(t, "status")
	changed := register(on, id, string(to))
	changed.Instance.Name, changed.Node.Address = "WEB", "10.1.1.1"
	renamed := &command.Register{Node: node(on)}
	renamed.Node.ID = tokenID
	guarded := register(on, id, "primary")
	guarded.Instance.Guard = rapid.SampledFrom([]*catalog.Guard{
		{WhenAllCritical: catalog.AnswerAll}, {WhenAllCritical: catalog.AnswerLastPassing}, {BrakePercent: 30, SlowStart: time.Second},
	}).Draw(t, "guard")
	is := rapid.SampledFrom([]catalog.Condition{health.Alive, health.LostLock, health.Unheard, health.Dead}).Draw(t, "condition")
	late := addCheck(on, catalog.Check{ID: "disk", ServiceID: id, Status: catalog.Passing, Condition: health.Late})
	flaky := addCheck(on, catalog.Check{ID: "disk", ServiceID: id, Status: catalog.Passing, Condition: health.Late, LateCause: catalog.Flaky})
	standBy := register(on, id)
	standBy.Instance.DNS = &catalog.InstanceDNS{Priority: 5}
	return rapid.SampledFrom([]command.Command{
		late, late, flaky, flaky, standBy,
		guarded, guarded, status(on, id, catalog.Critical, ""), addCheck(on, *health.NodeCheck(on, is)), &command.LiftBrake{Service: "web"},
		&command.SetZone{Settings: catalog.ZoneSettings{OnlyPassing: to == catalog.Warning}},
		register(on, id), register(on, id), changed, renamed, status(on, id, to, ""), status(on, id, to, ""), maintain(on, id, string(to)),
		addCheck(on, catalog.Check{ID: "disk", Status: to}), addCheck(on, catalog.Check{ID: "disk", ServiceID: id, Status: to}),
		&command.Deregister{Node: on, CheckID: catalog.ServiceMaintenancePrefix + id}, &command.Deregister{Node: on, CheckID: "disk"},
		&command.Deregister{Node: on, ServiceID: id}, &command.Deregister{Node: on},
	}).Draw(t, "command")
}

// instancesIn returns the instances of web as text, sorted.
func instancesIn(snap *state.Snapshot) (all []string) {
	entries, _ := snap.WithAllChecks(snap.Entries("web"), catalog.NewRepeats(catalog.MaxRepeatedBytes))
	for _, e := range entries {
		is := subject{node: e.Node, instance: e.Instance, checks: e.Checks}.state()
		all = append(all, fmt.Sprint(catalog.Fold(e.Node.Name), " ", e.Instance.ID, " ", is.Status, is.Why, *is.Registration))
	}
	return all
}

// verdictsIn returns the verdicts for a name of web, as a resolver with the servers' settings has them.
func verdictsIn(snap *state.Snapshot, tag string) (all []health.Verdict) {
	var facts []health.Group
	for _, e := range snap.Entries("web") {
		is := health.Of(e.Instance, e.Checks, snap.Transition(e.Node.Name, e.Instance.ID))
		is.Unselected = tag != "" && !e.Instance.HasTag(tag)
		facts = append(facts, health.Group{Instance: is, Count: 1})
	}
	brake, _ := snap.WatchBrake("web")
	service := health.Survey(facts, brake.Holds(), health.Settings{OnlyPassing: snap.OnlyPassing(), ByTag: tag != ""})
	for _, is := range facts {
		all = append(all, service.Decide(is.Instance))
	}
	return all
}

func (s *server) verdictsAt(when time.Time, tag string) (all []health.Verdict) {
	s.t.Helper()
	past, err := s.At(Moment{Service: "web", Tag: tag, At: when}, &Reader{})
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	for _, i := range past.Instances {
		if i.Status != api.StatusDeregistered {
			all = append(all, health.Verdict(i.Verdict))
		}
	}
	return all
}

func (s *server) instancesAt(when time.Time) (all []string, past *api.PastService) {
	s.t.Helper()
	past, err := s.At(Moment{Service: "web", At: when}, &Reader{})
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	for _, i := range past.Instances {
		if i.Status == api.StatusDeregistered {
			continue
		}
		text := catalog.Fold(i.Node) + " " + i.ID + " " + i.Status
		if i.Status != api.StatusUnknown {
			text = fmt.Sprint(text, i.Why, *i.Registration)
		}
		all = append(all, text)
	}
	return all, past
}

// At gives the state and the verdicts of every moment, whatever the batches, crashes, snapshots and restores in between. Outages are exactly the
// moments without a healthy instance. After trimming, whatever At does not call unknown or doubtful is still right.
func TestPastEqualsTheStateOfThatTime(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		rapid.SyncTest(rt, func(t *rapid.T) {
			s, saved := newServer(t, dir), state.New().Snapshot()
			s.commit(nil, founding())
			states := map[time.Time]*state.Snapshot{}
			var backups []*state.Snapshot
			for range rapid.IntRange(1, 30).Draw(t, "steps") {
				commands := rapid.SliceOfN(rapid.Custom(drawCommand), 1, 4).Draw(t, "commands")
				if failures, _ := s.state.Snapshot().Transitions(); len(failures) > 0 && rapid.Bool().Draw(t, "a failure expires") {
					f := rapid.SampledFrom(failures).Draw(t, "failure")
					commands = append(commands, &command.AdvanceTransitions{Transitions: []command.TransitionRef{{Node: f.Node, ID: f.ID, Index: f.Index}}})
				}
				if rapid.Bool().Draw(t, "one entry") {
					commands = []command.Command{&command.Batch{Commands: commands}}
				}
				s.commit(deploy, commands...)
				states[time.Now()] = s.state.Snapshot()
				backups = append(backups, s.state.Snapshot())
				switch rapid.IntRange(0, 9).Draw(t, "then") {
				case 7:
					s.events(Query{}, nil)
				case 5, 6:
					time.Sleep(time.Second)
					s.restore(backups[rapid.IntRange(0, len(backups)-1).Draw(t, "backup")])
					states[time.Now()] = s.state.Snapshot()
					fallthrough
				case 8:
					s.Sync()
					saved, s.log = s.state.Snapshot(), nil
				case 9:
					if s.open(); saved.Index > 0 {
						s.load(saved)
					}
					s.state.ApplyAll(s.log)
				}
			}
			events, wasHealthy := s.events(Query{Service: "web"}, nil), time.Now().Add(time.Second)
			healthy := func(snap *state.Snapshot) bool {
				return slices.Contains(verdictsIn(snap, ""), health.Healthy)
			}
			for when, snap := range states {
				if healthy(snap) && when.Before(wasHealthy) {
					wasHealthy = when
				}
			}
			for when, snap := range states {
				if got, past := s.instancesAt(when); !reflect.DeepEqual(got, instancesIn(snap)) || len(past.Doubts) > 0 {
					t.Fatalf("at %v: %q %q, want %q\n%s", when, got, past.Doubts, instancesIn(snap), describe(events))
				}
				for _, tag := range []string{"", "primary"} {
					if got, want := s.verdictsAt(when, tag), verdictsIn(snap, tag); !slices.Equal(got, want) {
						t.Fatalf("at %v with the tag %q: %v, want %v\n%s", when, tag, got, want, describe(s.events(Query{}, nil)))
					}
				}
				inOutage := slices.ContainsFunc(events, func(e api.HistoryEvent) bool {
					return e.Action == api.ActionOutage && !e.Time.After(when) && (e.Until.IsZero() || e.Until.After(when))
				})
				if !when.Before(wasHealthy) && inOutage == healthy(snap) {
					t.Fatalf("at %v: outage %t\n%s", when, inOutage, describe(events))
				}
			}
			s.cfg.MaxBytes = rapid.IntRange(1, 20_000).Draw(t, "max bytes")
			if err := s.trim(); err != nil {
				t.Fatal(err)
			}
			for when, snap := range states {
				got, past := s.instancesAt(when)
				want := instancesIn(snap)
				for _, i := range slices.Clone(got) {
					if name, unknown := strings.CutSuffix(i, api.StatusUnknown); unknown {
						named := func(text string) bool { return strings.HasPrefix(text, name) }
						got, want = slices.DeleteFunc(got, named), slices.DeleteFunc(want, named)
					}
				}
				if !slices.Equal(got, want) && len(past.Doubts) == 0 {
					t.Fatalf("at %v after trimming: %q, want %q\n%s", when, got, want, describe(s.events(Query{}, nil)))
				}
			}
		})
	})
}

// A container often returns with another address. That address says nothing about the time in which it was gone.
func TestDeregisteredInstanceLacksItsNextRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "")
		s.commit(deploy, register("n1", "web-1", "old"))
		s.commit(deploy, &command.Deregister{Node: "n1", ServiceID: "web-1"})
		gone := time.Now()
		s.commit(deploy, register("n1", "web-1", "new"))

		_, past := s.instancesAt(gone)
		if len(past.Instances) != 1 {
			t.Fatalf("%+v, want one instance", past.Instances)
		}
		if i := past.Instances[0]; i.Status != api.StatusDeregistered || i.Registration != nil {
			t.Errorf("%s with the registration %+v, want deregistered without one", i.Status, i.Registration)
		}
	})
}

func TestPastHasLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newServer(t, ""), time.Now()
		s.commit(deploy, register("n1", "web-1"), register("n2", "web-2"))
		s.commit(deploy, maintain("n1", "web-1", "kernel"))
		s.cfg.Age = func() time.Duration { return time.Minute }
		time.Sleep(time.Minute)
		for when, want := range map[time.Time]string{
			start:                "at: the history of s1 begins at 2000-01-01T00:00:01Z; another server may reach further back",
			start.Add(time.Hour): "at: 2000-01-01T01:00:00Z is in the future",
		} {
			if _, err := s.At(Moment{Service: "web", At: when.UTC()}, &Reader{}); catalog.CodeOf(err) != catalog.Invalid || err.Error() != want {
				t.Errorf("%v, want %s", err, want)
			}
		}
		past, err := s.At(Moment{Service: "web", At: time.Now()}, readerWith(t, `service "web" { policy = "read" } node "n1" { policy = "read" }`))
		if err != nil || len(past.Instances) != 1 || past.Instances[0].Why != `maintenance "kernel"` || past.Instances[0].By != nil || !strings.Contains(past.Doubts[0], "no leader") {
			t.Errorf("%+v, %v", past, err)
		}
	})
}

// Each case takes steps 100 ms apart from the start of a second, and asks for that second.
func TestTimeOutWithinASpan(t *testing.T) {
	down, up := status("n1", "web-1", catalog.Critical, "refused"), status("n1", "web-1", catalog.Passing, "")
	for _, c := range []struct {
		name, tag string
		steps     []command.Command
		want      string
	}{
		{"nothing", "", nil, "empty 0; healthy 0 ; healthy 0 "},
		{"a restart", "", []command.Command{down, nil, up}, `empty 0; healthy 200 check "web-1" critical: refused; healthy 0 `},
		{"of the only instance of a name", "primary", []command.Command{down, nil, up}, `empty 200; healthy 200 check "web-1" critical: refused; not-selected 999 the name selects other instances`},
		{"two restarts", "primary", []command.Command{down, up, nil, down, up}, `empty 200; healthy 200 check "web-1" critical: refused; not-selected 999 the name selects other instances`},
		{"a failure that lasts", "", []command.Command{nil, nil, down}, `empty 0; critical 699 check "web-1" critical: refused; healthy 0 `},
		{"a new registration", "", []command.Command{&command.Deregister{Node: "n1", ServiceID: "web-1"}, register("n1", "web-1")}, "empty 0; healthy 100 not registered; healthy 0 "},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, "")
			s.commit(nil, &command.SetLevel{Level: catalog.Level}, register("n1", "web-1", "primary"), register("n2", "web-2"))
			time.Sleep(time.Second)
			const span = time.Second - time.Millisecond
			end := time.Now().Add(span)
			for _, step := range c.steps {
				time.Sleep(100 * time.Millisecond)
				s.state.ApplyAll([]state.LogEntry{{Index: s.state.Applied() + 1, Command: step, Time: time.Now()}})
			}
			s.commit(nil, status("n2", "web-2", catalog.Warning, ""))
			past, err := s.At(Moment{Service: "web", Tag: c.tag, At: end, Span: span}, &Reader{})
			if err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprint("empty ", past.EmptyMs)
			for _, i := range past.Instances {
				got += fmt.Sprintf("; %s %d %s", i.Verdict, i.OutMs, i.OutWhy)
			}
			if got != c.want {
				t.Errorf("%s: %s, want %s", c.name, got, c.want)
			}
		})
	}
}
