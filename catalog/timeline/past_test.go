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
	_ "muster/catalog/pkg/testseed"
	"muster/catalog/state"
)

func drawCommand(t *rapid.T) command.Command {
	on := rapid.SampledFrom([]string{"n1", "n2", "N2"}).Draw(t, "node")
	id := rapid.SampledFrom([]string{"web-1", "web-2", "db-1"}).Draw(t, "instance")
	to := rapid.SampledFrom([]catalog.Status{catalog.Passing, catalog.Warning, catalog.Critical}).Draw(t, "status")
	changed := register(on, id, string(to))
	changed.Instance.Name, changed.Node.Address = "WEB", "10.1.1.1"
	renamed := &command.Register{Node: node(on)}
	renamed.Node.ID = tokenID
	return rapid.SampledFrom([]command.Command{
		register(on, id), register(on, id), changed, renamed, status(on, id, to, ""), status(on, id, to, ""), maintain(on, id, string(to)),
		addCheck(on, catalog.Check{ID: "disk", Status: to}), addCheck(on, catalog.Check{ID: "disk", ServiceID: id, Status: to}),
		&command.Deregister{Node: on, CheckID: catalog.ServiceMaintenancePrefix + id}, &command.Deregister{Node: on, CheckID: "disk"},
		&command.Deregister{Node: on, ServiceID: id}, &command.Deregister{Node: on},
	}).Draw(t, "command")
}

// instancesIn returns the instances of web as text, sorted.
func instancesIn(snap *state.Snapshot) (all []string) {
	for _, e := range snap.Entries("web") {
		is := subject{e.Node, e.Instance, e.Checks}.state()
		all = append(all, fmt.Sprint(catalog.Fold(e.Node.Name), " ", e.Instance.ID, " ", is.Status, is.Why, *is.Registration))
	}
	return all
}

func (s *server) instancesAt(when time.Time) (all []string, past *api.PastService) {
	s.t.Helper()
	past, err := s.At("web", when, &Reader{})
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

// At gives the state of every moment, whatever the batches, crashes and snapshots in between. Outages are exactly the
// moments without a healthy instance. After trimming, whatever At does not call unknown or doubtful is still right.
func TestPastEqualsTheStateOfThatTime(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		rapid.SyncTest(rt, func(t *rapid.T) {
			s, saved := newServer(t, dir), state.New().Snapshot()
			s.commit(nil, &command.SetLevel{Level: catalog.Level})
			states := map[time.Time]*state.Snapshot{}
			for range rapid.IntRange(1, 30).Draw(t, "steps") {
				commands := rapid.SliceOfN(rapid.Custom(drawCommand), 1, 4).Draw(t, "commands")
				if rapid.Bool().Draw(t, "one entry") {
					commands = []command.Command{&command.Batch{Commands: commands}}
				}
				s.commit(deploy, commands...)
				states[time.Now()] = s.state.Snapshot()
				switch rapid.IntRange(0, 9).Draw(t, "then") {
				case 7:
					s.events(Query{}, nil)
				case 8:
					s.Sync()
					saved = s.state.Snapshot()
				case 9:
					if s.open(); saved.Index > 0 {
						s.load(saved)
					}
					s.state.ApplyAll(s.log[saved.Index:])
				}
			}
			events, wasHealthy := s.events(Query{Service: "web"}, nil), time.Now().Add(time.Second)
			healthy := func(snap *state.Snapshot) bool {
				return slices.ContainsFunc(snap.Entries("web"), func(e catalog.Entry) bool { return e.Status().Healthy() })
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
			if _, err := s.At("web", when.UTC(), &Reader{}); catalog.CodeOf(err) != catalog.Invalid || err.Error() != want {
				t.Errorf("%v, want %s", err, want)
			}
		}
		past, err := s.At("web", time.Now(), readerWith(t, `service "web" { policy = "read" } node "n1" { policy = "read" }`))
		if err != nil || len(past.Instances) != 1 || past.Instances[0].Why != `maintenance "kernel"` || past.Instances[0].By != nil || !strings.Contains(past.Doubts[0], "no leader") {
			t.Errorf("%+v, %v", past, err)
		}
	})
}
