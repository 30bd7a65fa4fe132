package local

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

func pathCheck(id, serviceID string) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, ServiceID: serviceID, HTTP: "/" + id, Interval: time.Second}
}

func webAt(address string, port int, checks ...catalog.CheckDefinition) catalog.ServiceDefinition {
	return catalog.ServiceDefinition{Name: "web", Address: address, Port: port, Checks: checks}
}

// expectProbes checks what a prober gets next: the URLs to probe, and with a minus the checks to stop.
func expectProbes(t *testing.T, changes *Changes, want string) {
	t.Helper()
	defs, _, gone := changes.probes()

	var got []string
	for _, d := range defs {
		got = append(got, d.HTTP)
	}
	for _, id := range gone {
		got = append(got, "-"+id)
	}

	if strings.Join(got, " ") != want {
		t.Errorf("the prober gets %q, want %q", got, want)
	}
}

func TestAPathFollowsItsService(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	changes := s.Follow()

	must(t, s.Register(webAt("", 80, pathCheck("inside", "")), false), s.RegisterCheck(pathCheck("outside", "web")))
	expectProbes(t, changes, "http://10.0.0.1:80/inside http://10.0.0.1:80/outside")

	must(t, s.Register(webAt("fd00::2", 81), false))
	expectProbes(t, changes, "http://[fd00::2]:81/inside http://[fd00::2]:81/outside")

	must(t, s.Register(webAt("", 82), false))
	moved := open(t, dir, func(c *Config) {
		c.Node = func() catalog.Node { return catalog.Node{Name: self.Name, Address: "10.0.0.7"} }
	})
	expectProbes(t, moved.Follow(), "http://10.0.0.7:82/inside http://10.0.0.7:82/outside")
}

func TestAPathNeedsAPort(t *testing.T) {
	check := pathCheck("health", "web")
	for name, refused := range map[string]func(*Store) error{
		"a check for a service without one": func(s *Store) error {
			must(t, s.Register(webAt("", 0), false))
			return s.RegisterCheck(check)
		},
		"a registration that takes it from a check that stays": func(s *Store) error {
			must(t, s.Register(webAt("", 80, check), false))
			return s.Register(webAt("", 0), false)
		},
		"a check in a file, for a service from HTTP": func(s *Store) error {
			must(t, s.Register(webAt("", 0), false))
			_, err := s.LoadConfig(nil, []catalog.CheckDefinition{check})
			return err
		},
	} {
		err := refused(open(t, ""))
		if catalog.CodeOf(err) != catalog.Invalid || !strings.Contains(err.Error(), `service "web" has no port`) {
			t.Errorf("%s: got %v, want a refusal for the port", name, err)
		}
	}
}

func TestAPathIsCriticalWhileAFileTakesItsPort(t *testing.T) {
	s := open(t, "")
	changes := s.Follow()
	passes := health.Result{Status: catalog.Passing, Seen: time.Now()}
	load(t, s, []catalog.ServiceDefinition{webAt("", 80)})
	must(t, s.RegisterCheck(pathCheck("health", "web")), s.Report("health", passes))

	load(t, s, []catalog.ServiceDefinition{webAt("", 0)})
	must(t, s.Report("health", passes)) // of a probe that was under way
	expectProbes(t, changes, "-health")
	if c := s.Check("health"); c.Status != catalog.Critical || !strings.Contains(c.Output, "has no port") {
		t.Errorf("the check is %s with %q, want critical with the reason", c.Status, c.Output)
	}

	load(t, s, []catalog.ServiceDefinition{webAt("", 81)})
	expectProbes(t, changes, "http://10.0.0.1:81/health")
}

func TestAPathKeepsItsStatusAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := []catalog.ServiceDefinition{webAt("", 80, pathCheck("health", ""))}
		before := startProcess(t, t.TempDir(), "boot1")
		load(t, before.Store, config)
		must(t, before.Report("health", health.Result{Status: catalog.Passing, Seen: time.Now()}))
		before.journal.Close()

		after := startProcess(t, before.dir, "boot1")
		load(t, after.Store, config)
		if got := summary(after.Store); got != "web | health=p" {
			t.Errorf("after the restart: %s, want a passing check", got)
		}
	})
}
