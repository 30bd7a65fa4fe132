package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// fileOnlyChecks have a secret, except for the one named "plain".
var fileOnlyChecks = map[string]catalog.CheckDefinition{
	"plain":    {TCP: "{self}", Interval: time.Second},
	"send":     {TCP: "{self}", Send: "AUTH SECRET", Interval: time.Second},
	"user":     {HTTP: "https://me:SECRET@{self:8443}/", Interval: time.Second},
	"database": {Redis: &catalog.DatabaseCheck{PasswordFile: "/SECRET"}, Interval: time.Second},
}

func TestOnlyChecksWithoutASecretFollowARegistration(t *testing.T) {
	for name, check := range fileOnlyChecks {
		for script, moves := range map[string]bool{"tags": false, "other-port": true, "other-address": true, "other-port reload": false} {
			service := webAt("", 80)
			service.Check = &check
			h := &secretHost{services: []catalog.ServiceDefinition{service}}
			h.play(t, script)

			runs := len(h.Definitions()) == 1
			if want := !moves || name == "plain"; runs != want {
				t.Errorf("%s after %s: the check runs: %v, want %v", name, script, runs, want)
			}
		}
	}
}

func TestSelfAndDatabasesNeedAFile(t *testing.T) {
	for name, check := range fileOnlyChecks {
		s := open(t, t.TempDir())
		load(t, s, []catalog.ServiceDefinition{webAt("", 80)})

		withCheck := catalog.ServiceDefinition{Name: "db", Port: 80, Check: &check}
		withRule := catalog.ServiceDefinition{Name: "db", Port: 80, TagRules: []catalog.TagRuleDefinition{{Tag: "a", Check: &check}}}
		alone := check
		alone.ID = "alone"
		alone.ServiceID = "web"
		refused, err := s.LoadCopies("docker", []catalog.ServiceDefinition{withCheck}, nil)
		must(t, err)

		for way, err := range map[string]error{
			"service": s.Register(withCheck, false), "tag rule": s.Register(withRule, false),
			"check": s.RegisterCheck(alone), "label": refused["db"],
		} {
			if catalog.CodeOf(err) != catalog.Invalid || !strings.Contains(err.Error(), "only in the agent's config files") {
				t.Errorf("%s as a %s: got %v", name, way, err)
			}
		}
	}
}

func TestARegistrationSavesNoCheckOfAFile(t *testing.T) {
	for name, check := range fileOnlyChecks {
		service := webAt("", 80)
		service.TagRules = []catalog.TagRuleDefinition{{Tag: "primary", Check: &check}}
		h := &secretHost{services: []catalog.ServiceDefinition{service}}
		h.play(t, "tags same")

		saved, err := os.ReadFile(fileOf(filepath.Join(h.dir, "services"), "web"))
		must(t, err)
		if text := string(saved); strings.Contains(text, "SECRET") || strings.Contains(text, "{self") {
			t.Errorf("%s: the saved registration has the file's check:\n%s", name, text)
		}
		if len(h.Definitions()) != 1 {
			t.Errorf("%s: the rule's check no longer runs", name)
		}
		if rule := open(t, h.dir).Instance("web").TagRule("primary"); !rule.Failing {
			t.Errorf("%s: without its file, the rule is %+v, and must fail", name, rule)
		}
	}
}

func TestStrayChecks(t *testing.T) {
	// The instance under test is web at 10.0.0.1:80.
	others := state.New()
	for n, r := range []*command.Register{
		{Node: catalog.Node{Name: "db2", Address: "10.0.0.2"}, Instance: &catalog.Instance{ID: "web", Name: "web", Port: 80}},
		{Node: catalog.Node{Name: "db3", Address: "10.0.0.3"}, Instance: &catalog.Instance{ID: "api", Name: "api", Port: 80}},
		{Node: self, Instance: &catalog.Instance{ID: "web", Name: "web", Port: 80}},
		{Node: self, Instance: &catalog.Instance{ID: "twin", Name: "web", Port: 81}},
	} {
		_, err := others.Apply(uint64(n+1), r)
		must(t, err)
	}

	type checks = []catalog.CheckDefinition
	tcp := func(target string) catalog.CheckDefinition {
		return catalog.CheckDefinition{TCP: target, Interval: time.Second}
	}
	script := func(host string) catalog.CheckDefinition {
		return catalog.CheckDefinition{Args: []string{"psql", "-h", host}, Interval: time.Second}
	}

	for name, c := range map[string]struct {
		checks checks
		want   string
	}{
		"a copied file":            {checks{tcp("10.0.0.2:80")}, "10.0.0.2:80"},
		"the other's health port":  {checks{{HTTP: "http://10.0.0.2:9000/health"}}, "10.0.0.2:9000"},
		"the other's name":         {checks{tcp("DB2:80")}, "db2:80"},
		"an instance on this host": {checks{tcp("localhost:81")}, "10.0.0.1:81"},
		"beside a copied script":   {checks{script("10.0.0.2"), tcp("10.0.0.2:80")}, "10.0.0.2:80"},

		"no check":            {},
		"its own address":     {checks: checks{tcp("10.0.0.1:80")}},
		"its own health port": {checks: checks{tcp(":9000")}},
		"another service":     {checks: checks{tcp("10.0.0.3:80")}},
		"a peer and itself":   {checks: checks{tcp("10.0.0.2:80"), tcp("{self}")}},
		"a peer and loopback": {checks: checks{tcp("10.0.0.2:80"), tcp("127.0.0.1:9000")}},
		"a peer and a script": {checks: checks{tcp("10.0.0.2:80"), script("localhost")}},
		"a peer and a TTL":    {checks: checks{tcp("10.0.0.2:80"), {TTL: time.Minute}}},
	} {
		s := open(t, "")
		load(t, s, []catalog.ServiceDefinition{{Name: "web", Port: 80, Checks: c.checks}})

		if got := s.StrayChecks(others.Snapshot(), "")["web"]; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
