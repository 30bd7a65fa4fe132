package local

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// inMaintenance lists the ids of maintenance checks with their notes.
func inMaintenance(s *Store) string {
	var out []string
	for _, c := range s.Checks() {
		if c.IsMaintenance() {
			out = append(out, c.ID+": "+c.Notes)
		}
	}
	return strings.Join(out, "; ")
}

func TestMaintenanceExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		load(t, s, nil)
		must(t, s.Register(svc("web"), false), s.SetMaintenance("web", true, "new disk", 10*time.Minute), s.SetMaintenance("", true, "", 0))
		const node, until = "_node_maintenance: Taken out of service manually; no reason was given.", "_service_maintenance:web: new disk (until 2000-01-01T00:10:00Z)"
		wantAfter := func(after time.Duration, want string) {
			t.Helper()
			s.Reap(time.Now().Add(after))
			if got := inMaintenance(s); got != want {
				t.Errorf("after %v: %q, want %q", after, got, want)
			}
		}
		wantAfter(10*time.Minute-time.Second, node+"; "+until)
		s = open(t, dir) // the agent restarts
		load(t, s, nil)
		wantAfter(10*time.Minute-time.Second, node+"; "+until)
		must(t, s.SetMaintenance("web", true, "new disk", 20*time.Minute)) // extended
		wantAfter(10*time.Minute, node+"; "+strings.Replace(until, "00:10", "00:20", 1))
		wantAfter(20*time.Minute, node)
		s = open(t, dir)
		load(t, s, nil)
		wantAfter(0, node)
		must(t, s.SetMaintenance("web", true, "x", time.Minute), s.SetMaintenance("web", true, "x", 0)) // made permanent
		wantAfter(time.Hour, node+"; _service_maintenance:web: x")
	})
}

// Maintenance that expired while the agent was down ends after the restart.
func TestMaintenanceEndsWhileDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		load(t, s, nil)
		must(t, s.SetMaintenance("", true, "x", time.Minute))
		time.Sleep(time.Hour)
		s = open(t, dir)
		load(t, s, nil)
		s.Reap(time.Now())
		if got := inMaintenance(s); got != "" {
			t.Error(got)
		}
	})
}

func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		load(t, s, nil)
		must(t, s.Register(svc("web"), false))
		start := time.Now()
		for _, id := range []string{"web", ""} {
			if since, err := s.Drain(id, "leaving"); err != nil || !since.Equal(start) {
				t.Errorf("%q: since %v (%v)", id, since, err)
			}
		}
		time.Sleep(time.Minute)
		if since, err := s.Drain("", "again"); err != nil || !since.Equal(start) {
			t.Errorf("again: since %v (%v)", since, err)
		}
		load(t, s, []catalog.ServiceDefinition{svc("db")}) // a reload
		if got, want := inMaintenance(s), "_node_maintenance: leaving; _service_maintenance:web: leaving"; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		if _, err := s.Drain("none", ""); catalog.CodeOf(err) != catalog.NotFound {
			t.Error(err)
		}
		must(t, s.SetMaintenance("web", false, "", 0))
		s = open(t, dir)
		load(t, s, nil)
		if got := inMaintenance(s); got != "" {
			t.Errorf("after a restart: %q", got)
		}
	})
}

func TestReap(t *testing.T) {
	after := func(id string, d time.Duration) catalog.CheckDefinition {
		return catalog.CheckDefinition{ID: id, TTL: time.Minute, DeregisterCriticalServiceAfter: d}
	}
	tests := []struct {
		name    string
		check   catalog.CheckDefinition
		reports map[time.Duration]catalog.Status // by time since the start
		at      time.Duration
		gone    bool
	}{
		{"never", ttl("c"), nil, 1000 * time.Hour, false},
		{"not yet", after("c", 2*time.Minute), nil, 2*time.Minute - 1, false},
		{"critical from the start", after("c", 2*time.Minute), nil, 2 * time.Minute, true},
		{"a minute is the least", after("c", time.Second), nil, time.Minute - 1, false},
		{"and enough", after("c", time.Second), nil, time.Minute, true},
		{"passing", after("c", time.Minute), map[time.Duration]catalog.Status{0: catalog.Passing}, time.Hour, false},
		{"warning", after("c", time.Minute), map[time.Duration]catalog.Status{0: catalog.Warning}, time.Hour, false},
		{"a recovery starts the clock anew", after("c", time.Minute), map[time.Duration]catalog.Status{
			0: catalog.Critical, 30 * time.Second: catalog.Passing, 40 * time.Second: catalog.Critical}, 99 * time.Second, false},
		{"a repeated result does not", after("c", time.Minute), map[time.Duration]catalog.Status{
			0: catalog.Passing, time.Second: catalog.Critical, 40 * time.Second: catalog.Critical}, 61 * time.Second, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, start := open(t, ""), time.Now()
				node := tt.check
				node.ID = "node's" // never reaped: there is no service to deregister
				must(t, s.Register(svc("a", tt.check, ttl("d")), false), s.Register(svc("b"), false), s.RegisterCheck(node))
				var times []time.Duration
				for at := range tt.reports {
					times = append(times, at)
				}
				slices.Sort(times)
				for _, at := range times {
					must(t, s.Report("c", health.Result{Status: tt.reports[at], Seen: start.Add(at)}))
				}
				got := s.Reap(start.Add(tt.at))
				if want := map[bool]int{true: 1}[tt.gone]; len(got) != want || len(s.Instances()) != 2-want {
					t.Errorf("reaped %v", got)
				}
			})
		})
	}
}

func TestMaintenanceOutlastsAnIncompleteConfig(t *testing.T) {
	dir, db := t.TempDir(), []catalog.ServiceDefinition{svc("db")}
	s := open(t, dir)
	load(t, s, db)
	must(t, s.SetMaintenance("db", true, "x", 0))
	startWithout := func() {
		s = open(t, dir)
		_, err := s.LoadIncompleteConfig(nil, nil)
		must(t, err)
	}
	startWithout()
	startWithout()
	load(t, s, db)
	if got := inMaintenance(s); got != "_service_maintenance:db: x" {
		t.Errorf("after the file is corrected: %q", got)
	}
	startWithout()
	load(t, s, nil)
	load(t, s, db)
	if got := inMaintenance(s); got != "" {
		t.Errorf("after the service was removed on purpose: %q", got)
	}
}

func TestARegistrationRestartsTheTimeUntilReaping(t *testing.T) {
	check := catalog.CheckDefinition{ID: "c", ServiceID: "a", TTL: time.Minute, DeregisterCriticalServiceAfter: time.Minute}
	service := func(s *Store) { must(t, s.Register(svc("a", check), false)) }
	file := func(s *Store) { load(t, s, []catalog.ServiceDefinition{svc("a", check)}) }

	for _, c := range []struct {
		name         string
		first, again func(*Store) // 50 s apart
		reaped       time.Duration
	}{
		{"the service", service, service, 110 * time.Second},
		{"the service without its check", service, func(s *Store) { must(t, s.Register(svc("a"), false)) }, 110 * time.Second},
		{"only the check", service, func(s *Store) { must(t, s.RegisterCheck(check)) }, 110 * time.Second},
		{"another service", service, func(s *Store) { must(t, s.Register(svc("b"), false)) }, time.Minute},
		{"a reload", file, file, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, due := open(t, ""), time.Now().Add(c.reaped)
			c.first(s)
			time.Sleep(50 * time.Second)
			c.again(s)

			if early, gone := s.Reap(due.Add(-1)), s.Reap(due); len(early) != 0 || len(gone) != 1 {
				t.Errorf("%s: %q go before %v, and %q then", c.name, early, c.reaped, gone)
			}
		})
	}
}

func TestAServiceIsNotReapedAfterItHasRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		for _, id := range []string{"a", "b"} {
			c := catalog.CheckDefinition{ID: id, TTL: time.Minute, DeregisterCriticalServiceAfter: time.Minute}
			must(t, s.Register(svc(id, c), false))
		}

		resume := stallDisk(s)
		inBackground(func() error { return s.Register(svc("blocks-the-disk"), false) })
		reaped := inBackground(func() error {
			s.Reap(time.Now().Add(time.Hour))
			return nil
		})

		heartbeat := s.Report("b", health.Result{Status: catalog.Passing, Seen: time.Now()})
		resume()
		<-reaped

		if heartbeat == nil && s.Instance("b") == nil {
			t.Error("the heartbeat has succeeded, and its service was deregistered anyway")
		}
	})
}
