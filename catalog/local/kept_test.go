package local

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/health"
)

// bulky returns an instance of a service that counts a little more than half a MiB.
func bulky(service string, n int) catalog.ServiceDefinition {
	id := fmt.Sprint(service, n)
	check := ttl(id)
	check.Notes = strings.Repeat("x", 512<<10)
	return catalog.ServiceDefinition{ID: id, Name: service, Checks: []catalog.CheckDefinition{check}}
}

// fillService registers instances until one is refused, and returns their number.
func fillService(t *testing.T, s *Store, service string) int {
	t.Helper()
	for n := range 100 {
		if err := s.Register(bulky(service, n), false); catalog.CodeOf(err) == catalog.Full {
			return n
		} else if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("no registration was refused")
	return 0
}

func TestOneServiceHasALimitAtItsAgent(t *testing.T) {
	s := open(t, "")
	must(t, s.Register(bulky("other", 0), false))
	if taken := fillService(t, s, "web"); taken != 62 {
		t.Fatalf("the agent took %d instances", taken)
	}

	renamed := bulky("other", 0)
	renamed.Name = "WEB"
	renamed.Checks = nil // it keeps its check
	extra := bulky("web", 99).Checks[0]
	extra.ServiceID = "web0"

	for _, step := range []struct {
		name string
		err  error
		want catalog.Code
	}{
		{"another spelling of the name", s.Register(bulky("Web", 99), false), catalog.Full},
		{"an instance that takes the name", s.Register(renamed, false), catalog.Full},
		{"a check by itself", s.RegisterCheck(extra), catalog.Full},
		{"the same registration again", s.Register(bulky("web", 0), false), ""},
		{"another service", s.Register(bulky("other", 1), false), ""},
		{"a deregistration", s.Deregister("web1"), ""},
		{"a new instance in its place", s.Register(bulky("web", 99), false), ""},
		{"one more", s.Register(bulky("web", 100), false), catalog.Full},
	} {
		if catalog.CodeOf(step.err) != step.want {
			t.Errorf("%s: %v, want the code %q", step.name, step.err, step.want)
		}
	}

	for _, i := range s.Instances() {
		must(t, s.Deregister(i.ID))
	}
	if kept := s.table.kept; len(kept.byInstance)+len(kept.byService) > 0 {
		t.Errorf("an empty agent still counts %v", kept)
	}
}

func TestSavedRegistrationsBeyondTheLimitKeepWorking(t *testing.T) {
	dir := t.TempDir()
	const saved = 66
	unlimited := open(t, dir)
	unlimited.table.kept.add(keptBytes{byService: map[string]int{"web": -maxKeptBytes}})
	for n := range saved {
		must(t, unlimited.Register(bulky("web", n), false))
	}

	s := open(t, dir)
	if got := len(s.Instances()); got != saved {
		t.Fatalf("%d of %d instances were loaded", got, saved)
	}
	must(t, s.Register(bulky("web", 0), false), s.Report("web0", health.Result{Status: catalog.Passing}))

	smaller := bulky("web", 2)
	smaller.Checks[0].Notes = ""
	must(t, s.Register(smaller, false))
	must(t, s.SetMaintenance("web0", true, "a reason", 0), s.Deregister("web1"))
	if err := s.Register(bulky("web", 99), false); catalog.CodeOf(err) != catalog.Full {
		t.Errorf("a new instance: %v", err)
	}
}

func TestPatternsCountAsCompiled(t *testing.T) {
	withPattern := func(id string, observers int) catalog.ServiceDefinition {
		check := tcp(id)
		check.Expect = "(?:" + strings.Repeat("a", 400) + "){1000}"
		check.Observers = observers
		return catalog.ServiceDefinition{ID: id, Name: "web", Checks: []catalog.CheckDefinition{check}}
	}

	s := open(t, "")
	if err := s.Register(withPattern("a", 3), false); catalog.CodeOf(err) != catalog.TooLarge {
		t.Errorf("a large pattern for observers: %v", err)
	}
	must(t, s.Register(withPattern("a", 0), false))
	if err := s.Register(withPattern("b", 0), false); catalog.CodeOf(err) != catalog.Full {
		t.Errorf("a second pattern of 20 MB: %v", err)
	}
}
