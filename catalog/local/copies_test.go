package local

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// containerCheck returns a check that the source evaluates, with its initial status.
func containerCheck(id string, s catalog.Status) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, Told: true, Status: s}
}

func TestCopies(t *testing.T) {
	type op func(*Store) error
	copies := func(services ...catalog.ServiceDefinition) op {
		return func(s *Store) error { _, err := s.LoadCopies("containers", services, nil); return err }
	}
	other := func(services ...catalog.ServiceDefinition) op {
		return func(s *Store) error { _, err := s.LoadCopies("other", services, nil); return err }
	}
	result := func(s catalog.Status) op {
		return func(st *Store) error {
			_, err := st.LoadCopies("containers", []catalog.ServiceDefinition{svc("a", containerCheck("c", s))}, map[string]health.Result{"c": {Status: s, Output: "said"}})
			return err
		}
	}
	report := func(id string, st catalog.Status) op {
		return func(s *Store) error { return s.Report(id, health.Result{Status: st, Seen: time.Now()}) }
	}
	register := func(id string) op { return func(s *Store) error { return s.Register(svc(id), false) } }
	gone := func(id string) op { return func(s *Store) error { return s.Deregister(id) } }
	files := func(services ...catalog.ServiceDefinition) op {
		return func(s *Store) error { _, err := s.LoadConfig(services, nil); return err }
	}
	for _, tc := range []struct {
		name string
		ops  []op
		want string
	}{
		{"they come and go", []op{copies(svc("a"), svc("b")), copies(svc("b"), svc("c"))}, "b c |"},
		{"others stay", []op{register("h"), files(svc("f")), copies(svc("a")), copies()}, "f h |"},
		{"so do those of another source", []op{other(svc("o")), copies(svc("a")), copies()}, "o |"},
		{"whose ID is not taken", []op{other(svc("a", ttl("o"))), copies(svc("a", ttl("c"))), copies()}, "a | o=c"},
		{"a check that stays keeps its result", []op{copies(svc("a", ttl("c"))), report("c", catalog.Passing), copies(svc("a", ttl("c")), svc("b"))}, "a b | c=p"},
		{"a check that is gone goes", []op{copies(svc("a", ttl("c"), ttl("d"))), copies(svc("a", ttl("d")))}, "a | d=c"},
		{"a result of the source", []op{result(catalog.Passing), result(catalog.Critical)}, "a | c=c"},
		{"and the next", []op{result(catalog.Critical), result(catalog.Passing)}, "a | c=p"},
		{"what was deregistered stays away", []op{copies(svc("a"), svc("b")), gone("a"), copies(svc("a"), svc("b"))}, "b |"},
		{"until it was gone", []op{copies(svc("a"), svc("b")), gone("a"), copies(svc("b")), copies(svc("a"), svc("b"))}, "a b |"},
		{"a file's ID is not taken, and free after it", []op{files(svc("a", ttl("f"))), copies(svc("a", ttl("c"))), files(), copies(svc("a", ttl("c")))}, "a | c=c"},
	} {
		s := open(t, t.TempDir())
		for _, o := range tc.ops {
			must(t, o(s))
		}
		if got := summary(s); got != tc.want {
			t.Errorf("%s: have %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestCopiesRefused(t *testing.T) {
	s := open(t, t.TempDir())
	must(t, s.Register(svc("taken"), false))
	refused, err := s.LoadCopies("containers", []catalog.ServiceDefinition{svc("taken"), svc("a", script("x")), svc("b")}, nil)
	must(t, err)
	for id, want := range map[string]string{"taken": "already registered", "a": "enable_script_checks"} {
		if why := refused[id]; why == nil || !strings.Contains(why.Error(), want) {
			t.Errorf("%s: %v, want %s", id, why, want)
		}
	}
	if got := summary(s); got != "b taken |" || len(refused) != 2 {
		t.Errorf("have %q, refused %v", got, refused)
	}
}

// A restarted agent has no copies until the source is loaded. Their check states and maintenance then resume.
func TestCopiesAfterRestart(t *testing.T) {
	dir := t.TempDir()
	copies := []catalog.ServiceDefinition{svc("a", ttl("c")), svc("b")}
	begin := func(l *process) {
		l.cfg.Sources = []string{"containers", "other"}
		_, err := l.LoadConfig(nil, nil)
		must(t, err)
	}
	first := startProcess(t, dir, "boot")
	begin(first)
	_, err := first.LoadCopies("containers", copies, nil)
	must(t, err, first.Report("c", health.Result{Status: catalog.Passing, Seen: time.Now()}), first.SetMaintenance("a", true, "", 0), first.SetMaintenance("b", true, "", 0))
	must(t, first.journal.Close())
	second := startProcess(t, first.killed(t), "boot")
	begin(second)
	if got := summary(second.Store); got != "|" {
		t.Errorf("on disk: %q", got)
	}
	_, err = second.LoadCopies("other", nil, nil) // the first source to answer has none of them
	must(t, err)
	_, err = second.LoadCopies("containers", copies[:1], nil)
	must(t, err)
	if got, want := summary(second.Store), "a | _service_maintenance:a=c c=p"; got != want {
		t.Errorf("after the restart %q, want %q", got, want)
	}
}
