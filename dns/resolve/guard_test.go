package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// guardedFleet returns a service "web" with one passing instance per node. Node "a" has 10.0.0.1, and so on.
func guardedFleet(t *testing.T, nodes string, g *catalog.Guard) *state.State {
	t.Helper()
	s := state.New()
	for i, n := range strings.Fields(nodes) {
		dnstest.Apply(t, s, &command.Register{
			Node: catalog.Node{Name: n, Datacenter: "dc1", Address: fmt.Sprint("10.0.0.", i+1)},
			Instance: &catalog.Instance{ID: "web", Name: "web", Port: 80, Tags: []string{"t" + n}, Weights: catalog.DefaultWeights, Guard: g,
				DNS: &catalog.InstanceDNS{Priority: 1}},
			Checks: []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Passing}},
		})
	}
	return s
}

// statuses sets the status of the instances on some nodes, such as "a b critical".
func statuses(t *testing.T, s *state.State, text string) {
	t.Helper()
	words := strings.Fields(text)
	for _, n := range words[:len(words)-1] {
		dnstest.Apply(t, s, &command.SetStatus{Node: n, CheckID: "up", Status: catalog.Status(words[len(words)-1])})
	}
}

// answersOf summarizes an answer: the last byte of each address, or the targets and weights of SRV records.
func answersOf(t *testing.T, s *state.State, cfg resolve.Config, name string, qtype uint16) string {
	t.Helper()
	r, err := resolve.NewResolver(cfg)
	if err != nil {
		t.Fatal(err)
	}
	a := r.Resolve(resolve.Question{Name: name, Type: qtype}, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
	var out []string
	for _, rr := range a.Answer {
		switch rr := rr.(type) {
		case *mdns.A:
			out = append(out, string(rune('a'-1+rr.A.To4()[3])))
		case *mdns.SRV:
			out = append(out, fmt.Sprintf("%s:%d", rr.Target[:1], rr.Weight))
		}
	}
	if a.Rcode != mdns.RcodeSuccess {
		out = append(out, a.RcodeName())
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func TestGuardedAnswers(t *testing.T) {
	brake := &catalog.Guard{BrakePercent: 50}
	all := &catalog.Guard{WhenAllCritical: catalog.AnswerAll}
	last := &catalog.Guard{WhenAllCritical: catalog.AnswerLastPassing}
	maintenance := &command.Register{Node: catalog.Node{Name: "a"}, SkipNodeUpdate: true,
		Checks: []*catalog.Check{{ID: catalog.ServiceMaintenancePrefix + "web", ServiceID: "web", Status: catalog.Critical}}}
	for _, tt := range []struct {
		name    string
		guard   *catalog.Guard
		steps   []string // statuses
		command command.Command
		ask     string // empty: the service
		want    string
	}{
		{"no guard", nil, []string{"a b c critical"}, nil, "", "d"},
		{"no guard, all critical", nil, []string{"a b c d critical"}, nil, "", "NXDOMAIN"},
		{"none, all critical", &catalog.Guard{WhenAllCritical: catalog.AnswerNone}, []string{"a b c d critical"}, nil, "", "NXDOMAIN"},
		{"few fail", brake, []string{"a b critical"}, nil, "", "c d"},
		{"too many fail", brake, []string{"a b c critical"}, nil, "", "a b c d"},
		{"all fail", brake, []string{"a b c d critical"}, nil, "", "a b c d"},
		{"lifted", brake, []string{"a b c critical"}, &command.LiftBrake{Service: "web"}, "", "d"},
		{"maintenance under a brake", brake, []string{"a b c critical"}, maintenance, "", "b c d"},
		{"by tag under a brake", brake, []string{"a b c critical"}, nil, "ta.web.service.consul.", "a"},
		{"recovered", brake, []string{"a b c critical", "a b passing"}, nil, "", "a b d"},
		{"all, while one passes", all, []string{"a b c critical"}, nil, "", "d"},
		{"all, while one warns", all, []string{"a b c critical", "d warning"}, nil, "", "d"},
		{"all", all, []string{"a b c d critical"}, nil, "", "a b c d"},
		{"all but those in maintenance", all, []string{"a b c d critical"}, maintenance, "", "b c d"},
		{"all by tag", all, []string{"a b c d critical"}, nil, "tb.web.service.consul.", "b"},
		{"a tag alone is not all", all, []string{"a critical"}, nil, "ta.web.service.consul.", "NXDOMAIN"},
		{"last passing", last, []string{"a b c d critical"}, nil, "", "a b c d"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := guardedFleet(t, "a b c d", tt.guard)
			for _, step := range tt.steps {
				statuses(t, s, step)
			}
			if tt.command != nil {
				dnstest.Apply(t, s, tt.command)
			}
			if tt.ask == "" {
				tt.ask = "web.service.consul."
			}
			if got := answersOf(t, s, resolve.DefaultConfig(), tt.ask, mdns.TypeA); got != tt.want {
				t.Errorf("%s answers %q, want %q", tt.ask, got, tt.want)
			}
		})
	}
}

// TestLastPassing fails instances so far apart that the first failure is forgotten.
func TestLastPassing(t *testing.T) {
	s := guardedFleet(t, "a b c", &catalog.Guard{WhenAllCritical: catalog.AnswerLastPassing})
	statuses(t, s, "a critical")
	advanceTransitions(t, s, 0)
	statuses(t, s, "b c critical")
	advanceTransitions(t, s, 0)
	if got := answersOf(t, s, resolve.DefaultConfig(), "web.service.consul.", mdns.TypeA); got != "b c" {
		t.Errorf("answers %q", got)
	}
}

// advanceTransitions moves all health transitions to a step, or removes them.
func advanceTransitions(t *testing.T, s *state.State, step int) {
	t.Helper()
	c := &command.AdvanceTransitions{}
	transitions, _ := s.Snapshot().Transitions()
	for _, r := range transitions {
		c.Transitions = append(c.Transitions, command.TransitionRef{Node: r.Node, ID: r.ID, Index: r.Index, Step: step})
	}
	dnstest.Apply(t, s, c)
}

func TestSlowStart(t *testing.T) {
	s := guardedFleet(t, "a b", &catalog.Guard{SlowStart: 10 * time.Second})
	says := func(want string) {
		t.Helper()
		if got := answersOf(t, s, resolve.DefaultConfig(), "web.service.consul.", mdns.TypeSRV); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	says("a:1 b:1")
	statuses(t, s, "a critical")
	says("b:1")
	statuses(t, s, "a passing")
	says("a:1 b:10")
	advanceTransitions(t, s, 4)
	says("a:5 b:10")
	advanceTransitions(t, s, catalog.RampSteps)
	says("a:1 b:1")
	statuses(t, s, "a warning")
	says("a:1 b:1")
	statuses(t, s, "a b critical")
	statuses(t, s, "a b passing")
	says("a:1 b:1")
}

// TestSlowStartKeepsProportions uses weights that are too large to be scaled up.
func TestSlowStartKeepsProportions(t *testing.T) {
	s := guardedFleet(t, "a b", nil)
	for n, w := range map[string]int{"a": 100, "b": 65535} {
		row := *s.Snapshot().Instance(n, "web")
		row.Weights.Passing, row.Guard = w, &catalog.Guard{SlowStart: time.Minute}
		dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: n}, SkipNodeUpdate: true, Instance: &row})
	}
	statuses(t, s, "a critical")
	statuses(t, s, "a passing")
	if got := answersOf(t, s, resolve.DefaultConfig(), "web.service.consul.", mdns.TypeSRV); got != "a:10 b:65535" {
		t.Error(got)
	}
}

func TestGuardsAreExplained(t *testing.T) {
	s := guardedFleet(t, "a b c", &catalog.Guard{BrakePercent: 50, SlowStart: 10 * time.Second})
	statuses(t, s, "a b critical")
	statuses(t, s, "c critical")
	statuses(t, s, "b passing")
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	e := r.Explain(resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
	step := e.Steps[0]
	if b := step.Brake; b == nil || b.Failed != 2 || b.Of != 3 {
		t.Errorf("brake %+v", b)
	}
	for i, want := range []health.Verdict{health.ByBrake, health.Healthy, health.ByBrake} {
		c := step.Considered[i]
		if c.Health != want || !c.Verdict.In() {
			t.Errorf("%s: kept %v, %v", c.Node.Name, c.Health, c.Verdict)
		}
	}
}

func TestLongestTTL(t *testing.T) {
	cfg := resolve.DefaultConfig()
	cfg.ServiceTTL = map[string]time.Duration{"web": 30 * time.Second, "*": 5 * time.Second}
	cfg.MaxServiceTTL = time.Minute
	options := func(d time.Duration) *catalog.InstanceDNS { return &catalog.InstanceDNS{TTL: &d} }
	for _, tt := range []struct {
		name string
		asks *catalog.InstanceDNS
		want time.Duration
	}{
		{"web", nil, 30 * time.Second}, {"Web", &catalog.InstanceDNS{}, 30 * time.Second}, {"db", nil, 5 * time.Second},
		{"db", options(10 * time.Second), 10 * time.Second}, {"db", options(time.Hour), time.Minute}, {"web", options(time.Second), 30 * time.Second},
	} {
		if got := cfg.LongestTTL(&catalog.Instance{Name: tt.name, DNS: tt.asks}); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

// A minority of instances whose older agents cannot reach a server is answered only if there are no others, and then as stale.
func TestInstancesWhoseStatusMayBeOutdated(t *testing.T) {
	for _, tc := range []struct {
		name, cutOff, critical, want string
		stale                        bool
	}{
		{"all report", "", "", "a b c", false},
		{"one does not", "b", "", "a c", false},
		{"nor are the others healthy", "b", "a c", "b", true},
		{"none reports", "a b c", "", "a b c", true},
		{"one died before it was cut off", "a b c", "b", "a c", true},
	} {
		s := guardedFleet(t, "a b c", nil)
		for _, n := range []string{"a", "b", "c"} {
			is := health.Alive
			if strings.Contains(tc.cutOff, n) {
				is = health.Unheard
			}
			dnstest.Apply(t, s, &command.Register{Node: catalog.Node{Name: n}, SkipNodeUpdate: true, Checks: []*catalog.Check{health.NodeCheck(n, is)}})
			if strings.Contains(tc.critical, n) {
				statuses(t, s, n+" critical")
			}
		}
		cfg := resolve.DefaultConfig()
		for _, name := range []string{"web.service.consul.", "_web._tcp.service.consul."} {
			if got := answersOf(t, s, cfg, name, mdns.TypeA); got != tc.want {
				t.Errorf("%s: %s has %s, want %s", tc.name, name, got, tc.want)
			}
		}
		r, err := resolve.NewResolver(cfg)
		if err != nil {
			t.Fatal(err)
		}
		a := r.Resolve(resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
		if a.Stale != tc.stale {
			t.Errorf("%s: stale is %v", tc.name, a.Stale)
		}
	}
}

func TestTheNameOfAnInstanceFollowsTheGuardOfItsService(t *testing.T) {
	for _, when := range []catalog.AllCritical{catalog.AnswerAll, catalog.AnswerLastPassing} {
		for failing, want := range map[string]string{"a critical": "NXDOMAIN", "a b critical": "a:1"} {
			s := guardedFleet(t, "a b", &catalog.Guard{WhenAllCritical: when})
			statuses(t, s, failing)

			if got := answersOf(t, s, resolve.DefaultConfig(), `web\.a._web._tcp.consul.`, mdns.TypeSRV); got != want {
				t.Errorf("%s, with %s: %q, want %q", when, failing, got, want)
			}
		}
	}
}
