package local

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

func TestRegister(t *testing.T) {
	type op func(*Store) error
	register := func(d catalog.ServiceDefinition) op { return func(s *Store) error { return s.Register(d, false) } }
	replace := func(d catalog.ServiceDefinition) op { return func(s *Store) error { return s.Register(d, true) } }
	check := func(d catalog.CheckDefinition) op { return func(s *Store) error { return s.RegisterCheck(d) } }
	report := func(id string, st catalog.Status) op {
		return func(s *Store) error { return s.Report(id, health.Result{Status: st, Seen: time.Now()}) }
	}
	gone := func(id string) op { return func(s *Store) error { return s.Deregister(id) } }
	uncheck := func(id string) op { return func(s *Store) error { return s.DeregisterCheck(id) } }
	maint := func(id string, on bool) op { return func(s *Store) error { return s.SetMaintenance(id, on, "", 0) } }
	key := func(service string, d catalog.CheckDefinition) catalog.CheckDefinition {
		d.ServiceID = service
		return d
	}
	other := catalog.CheckDefinition{ID: "c", TTL: time.Hour}
	stated := catalog.CheckDefinition{ID: "c", TTL: time.Minute, Status: catalog.Warning}

	tests := []struct {
		name string
		ops  []op
		want string
	}{
		{"a check starts critical", []op{register(svc("a", ttl("c")))}, "a | c=c"},
		{"or as stated", []op{register(svc("a", stated))}, "a | c=w"},
		{"ids are made up", []op{register(catalog.ServiceDefinition{Name: "web", Check: &catalog.CheckDefinition{TTL: time.Second}})}, "web | service:web=c"},
		{"the same again keeps the result", []op{register(svc("a", ttl("c"))), report("c", catalog.Passing), register(svc("a", ttl("c")))}, "a | c=p"},
		{"also when the service changed", []op{register(svc("a", ttl("c"))), report("c", catalog.Passing), register(catalog.ServiceDefinition{ID: "a", Name: "web", Port: 81, Checks: []catalog.CheckDefinition{ttl("c")}})}, "a | c=p"},
		{"an edited check keeps it too", []op{register(svc("a", ttl("c"))), report("c", catalog.Passing), register(svc("a", other))}, "a | c=p"},
		{"a deregistered one does not", []op{register(svc("a", ttl("c"))), report("c", catalog.Passing), uncheck("c"), register(svc("a", other))}, "a | c=c"},
		{"checks not named stay", []op{register(svc("a", ttl("c"), ttl("d"))), register(svc("a", ttl("c")))}, "a | c=c d=c"},
		{"unless replaced", []op{register(svc("a", ttl("c"), ttl("d"))), check(key("a", ttl("e"))), replace(svc("a", ttl("c")))}, "a | c=c"},
		{"maintenance is not replaced", []op{register(svc("a", ttl("c"))), maint("a", true), replace(svc("a"))}, "a | _service_maintenance:a=c"},
		{"checks of the node are not replaced", []op{check(ttl("n")), replace(svc("a"))}, "a | n=c"},
		{"a service takes its checks along", []op{register(svc("a", ttl("c"))), check(key("a", ttl("e"))), check(ttl("n")), maint("a", true), gone("a")}, "| n=c"},
		{"a check goes alone", []op{register(svc("a", ttl("c"), ttl("d"))), uncheck("c")}, "a | d=c"},
		{"maintenance of the node", []op{maint("", true), maint("", true)}, "| _node_maintenance=c"},
		{"and its end", []op{maint("", true), maint("", false), maint("", false)}, "|"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			for _, o := range tt.ops {
				must(t, o(s))
			}
			if got := summary(s); got != tt.want {
				t.Errorf("have %q, want %q", got, tt.want)
			}
			// Everything was registered over HTTP, so everything is restored, without results.
			back := open(t, dir)
			load(t, back, nil)
			if got, want := summary(back), strings.ReplaceAll(tt.want, "=p", "=c"); got != want {
				t.Errorf("after a restart %q, want %q", got, want)
			}
		})
	}
}

func TestRefused(t *testing.T) {
	tests := []struct {
		name string
		do   func(*Store) error
		code catalog.Code
		says string
	}{
		{"bad name", func(s *Store) error { return s.Register(catalog.ServiceDefinition{Name: "a\x00b"}, false) }, catalog.Invalid, "name"},
		{"bad check", func(s *Store) error { return s.RegisterCheck(catalog.CheckDefinition{ID: "x"}) }, catalog.Invalid, "does not say what to probe"},
		{"script", func(s *Store) error { return s.RegisterCheck(script("x")) }, catalog.Denied, "enable_script_checks"},
		{"script of a service", func(s *Store) error { return s.Register(svc("b", script("x")), false) }, catalog.Denied, "args"},
		{"files for TLS", func(s *Store) error {
			return s.RegisterCheck(catalog.CheckDefinition{ID: "x", TCP: "h:1", Interval: time.Second, TCPUseTLS: true, TLSCAFile: "ca.pem"})
		}, catalog.Denied, "config files"},
		{"serfHealth", func(s *Store) error { return s.RegisterCheck(ttl(catalog.SerfHealth)) }, catalog.Invalid, "own"},
		{"maintenance by hand", func(s *Store) error { return s.RegisterCheck(ttl("_service_maintenance:a")) }, catalog.Invalid, "own"},
		{"the servers' service", func(s *Store) error { return s.Register(catalog.ServiceDefinition{Name: "consul"}, false) }, catalog.Invalid, "own"},
		{"id not UTF-8", func(s *Store) error { return s.Register(svc("\xff"), false) }, catalog.Invalid, "UTF-8"},
		{"check id not UTF-8", func(s *Store) error { return s.RegisterCheck(ttl("\xff")) }, catalog.Invalid, "UTF-8"},
		{"check of an unknown service", func(s *Store) error {
			d := ttl("x")
			d.ServiceID = "nope"
			return s.RegisterCheck(d)
		}, catalog.NotFound, "nope"},
		{"another service's check", func(s *Store) error { return s.Register(svc("b", ttl("c")), false) }, catalog.Conflict, "service a"},
		{"a check moved to the node", func(s *Store) error { return s.RegisterCheck(ttl("c")) }, catalog.Conflict, "service a"},
		{"check id twice", func(s *Store) error {
			return s.Register(catalog.ServiceDefinition{Name: "b", Check: &catalog.CheckDefinition{ID: "x", TTL: time.Second}, Checks: []catalog.CheckDefinition{ttl("x")}}, false)
		}, catalog.Invalid, "twice"},
		{"unknown service", func(s *Store) error { return s.Deregister("nope") }, catalog.NotFound, "nope"},
		{"unknown check", func(s *Store) error { return s.DeregisterCheck("nope") }, catalog.NotFound, "nope"},
		{"maintenance of an unknown service", func(s *Store) error { return s.SetMaintenance("nope", true, "", 0) }, catalog.NotFound, "nope"},
		{"result on an unknown check", func(s *Store) error {
			return s.Report("nope", health.Result{Status: catalog.Passing, Seen: time.Now()})
		}, catalog.NotFound, "nope"},
		{"result of an unknown kind", func(s *Store) error {
			return s.Report("c", health.Result{Status: "fine", Seen: time.Now()})
		}, catalog.Invalid, "fine"},
		{"result on maintenance", func(s *Store) error {
			return s.Report(catalog.NodeMaintenance, health.Result{Status: catalog.Passing, Seen: time.Now()})
		}, catalog.Invalid, "not probed"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			must(t, s.Register(svc("a", ttl("c")), false), s.SetMaintenance("", true, "", 0))
			before := summary(s)
			err := tt.do(s)
			if catalog.CodeOf(err) != tt.code || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("error %q of code %s, want code %s and %q", err, catalog.CodeOf(err), tt.code, tt.says)
			}
			if got := summary(s); got != before {
				t.Errorf("refused, yet %q became %q", before, got)
			}
			if got := summary(open(t, dir)); got != before {
				t.Errorf("refused, yet on disk %q became %q", before, got)
			}
		})
	}
}

func TestRows(t *testing.T) {
	s := open(t, "")
	must(t, s.Register(catalog.ServiceDefinition{Name: "web", Tags: []string{"x"}, Port: 80, Check: &catalog.CheckDefinition{TCP: "localhost:80", Interval: time.Second, Notes: "n"}}, false))
	must(t, s.SetMaintenance("web", true, "disk swap", 0), s.SetMaintenance("", true, "", 0))
	i, c := s.Instances()[0], s.Checks()
	if i.Node != "n1" || i.Weights != catalog.DefaultWeights || i.Port != 80 {
		t.Errorf("instance %+v", i)
	}
	if k := c[2]; k.Name != "Service 'web' check" || k.Type != "tcp" || k.Interval != "1s" || k.Timeout != "" || k.Notes != "n" || k.ServiceName != "web" || k.ServiceTags[0] != "x" {
		t.Errorf("check %+v", k)
	}
	if c[0].Notes == "" || c[0].ServiceID != "" || !c[0].IsMaintenance() {
		t.Errorf("node maintenance %+v", c[0])
	}
	if c[1].Notes != "disk swap" || c[1].ServiceName != "web" || !c[1].IsMaintenance() {
		t.Errorf("service maintenance %+v", c[1])
	}
	if d := s.Definitions(); len(d) != 1 || d[0].ID != "service:web" {
		t.Errorf("to be probed: %+v", d)
	}
}

func TestChanged(t *testing.T) {
	s := open(t, "")
	fires := func(name string, want bool, do func() error) {
		t.Helper()
		ch := s.Changed()
		must(t, do())
		select {
		case <-ch:
			if !want {
				t.Errorf("%s: unexpected change notification", name)
			}
		default:
			if want {
				t.Errorf("%s: no change notification", name)
			}
		}
	}
	register := func() error { return s.Register(svc("a", ttl("c")), false) }
	pass := func() error {
		return s.Report("c", health.Result{Status: catalog.Passing, Output: "ok", Seen: time.Now()})
	}
	fires("register", true, register)
	fires("the same again", false, register)
	fires("result", true, pass)
	fires("the same result", false, pass)
	fires("other output", true, func() error {
		return s.Report("c", health.Result{Status: catalog.Passing, Output: "still ok", Seen: time.Now()})
	})
	fires("deregister", true, func() error { return s.Deregister("a") })
}

// TestDefaultGuard changes the default guard at runtime.
func TestDefaultGuard(t *testing.T) {
	s := open(t, "")
	own := &catalog.Guard{}
	for _, d := range []catalog.ServiceDefinition{{Name: "plain"}, {Name: "stated", Guard: own}} {
		if err := s.Register(d, false); err != nil {
			t.Fatal(err)
		}
	}
	guards := func() map[string]*catalog.Guard {
		out := map[string]*catalog.Guard{}
		for _, i := range s.Instances() {
			out[i.ID] = i.Guard
		}
		return out
	}
	for _, g := range []*catalog.Guard{nil, {BrakePercent: 50}, {SlowStart: 30e9}, nil} {
		changed := s.Changed()
		was := guards()["plain"]
		s.SetGuard(g)
		if got := guards(); !got["plain"].Equal(g) || !got["stated"].Equal(own) {
			t.Errorf("with %+v: %+v", g, got)
		}
		select {
		case <-changed:
		default:
			if !was.Equal(g) {
				t.Error("no change was notified")
			}
		}
	}
	s.SetGuard(&catalog.Guard{BrakePercent: 10})
	if err := s.Register(catalog.ServiceDefinition{Name: "late"}, false); err != nil || guards()["late"].BrakePercent != 10 {
		t.Errorf("registered later: %+v (%v)", guards()["late"], err)
	}
}
