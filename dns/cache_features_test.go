package dns_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"
	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// movingStandings are datacenters whose list a test replaces.
type movingStandings struct {
	resolve.Datacenters
	list *resolve.Standings
}

func (m *movingStandings) Standings() *resolve.Standings { return m.list }

func (m *movingStandings) set(others ...resolve.Standing) {
	m.list = &resolve.Standings{Others: others}
}

// The local catalog does not change in this test.
func TestNamesOfSeveralDatacentersAreCached(t *testing.T) {
	here := dnstest.Catalog(t, "node n1 10.0.0.1")
	there := map[string]*state.State{"dc2": dnstest.Catalog(t, "node n 10.2.0.1"), "dc3": dnstest.Catalog(t, "node n 10.3.0.1\nservice n web")}
	remote := &movingStandings{Datacenters: dnstest.Remote(func(dc string) (resolve.View, bool) {
		return resolve.View{Snapshot: there[dc].Snapshot(), Ready: true}, true
	})}
	d, _ := newMeteredCache(t, dnstest.FixedSource{Snapshot: here.Snapshot(), Ready: true, Remote: remote}, nil)
	dc2, dc3 := resolve.Standing{Name: "dc2"}, resolve.Standing{Name: "dc3"}
	web := &command.Register{Node: catalog.Node{Name: "n", Address: "10.2.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web", Weights: catalog.DefaultWeights}}
	const ask = "web.service.nearest.dcs.consul. A"
	for _, step := range []struct {
		name   string
		change func()
		want   string
	}{
		{"no others", func() { remote.set() }, "NXDOMAIN"},
		{"two join", func() { remote.set(dc2, dc3) }, "10.3.0.1"},
		{"the nearer gets an instance", func() { dnstest.Apply(t, there["dc2"], web) }, "10.2.0.1"},
		{"the order changes", func() { remote.set(dc3, dc2) }, "10.3.0.1"},
		{"the instance goes", func() { dnstest.Apply(t, there["dc3"], &command.Deregister{Node: "n"}) }, "10.2.0.1"},
		{"the last is lost", func() { remote.set(dc3, resolve.Standing{Name: "dc2", Status: catalog.FailoverLost}) }, "10.2.0.1"},
		{"it returns", func() { remote.set(dc2) }, "10.2.0.1"},
	} {
		step.change()
		for _, wantPath := range []string{"miss", "hit"} {
			if got, path := d.ask(ask); got != step.want || path != wantPath {
				t.Errorf("%s: %q by %q, want %q by %q", step.name, got, path, step.want, wantPath)
			}
		}
	}
	query, out := dnstest.PackQueryWith(t, ask, func(*mdns.Msg) {}), make([]byte, 1232)
	if n := testing.AllocsPerRun(100, func() { d.cache.Answer(out, query, dnstest.Localhost) }); n > 0 {
		t.Errorf("a hit allocates %v times", n)
	}
}

const readsAll = "service:* node:*"

// aclSource is a source whose permissions can change.
type aclSource struct {
	dnstest.LiveSource
	access *resolve.Access
}

func (g *aclSource) View() resolve.View {
	v := g.LiveSource.View()
	v.Access = g.access
	return v
}

// TestAccessChangeAppliesAtOnce checks that cached answers follow a change of permissions in both directions.
func TestAccessChangeAppliesAtOnce(t *testing.T) {
	src := &aclSource{LiveSource: dnstest.LiveSource{State: dnstest.Catalog(t, dnstest.ACLWorld)}}
	d, _ := newMeteredCache(t, src, nil)
	for _, step := range []struct{ may, ask, answer, path string }{
		{readsAll, "db.service.consul. A", "10.2.0.1", "miss"},
		{"", "db.service.consul. A", "10.2.0.1", "hit"},
		{"", "none.service.consul. A", "NXDOMAIN", "negative"},
		{"node:* service:web", "db.service.consul. A", "REFUSED", "miss"},
		{"", "db.service.consul. A", "REFUSED", "hit"},
		{"", "none.service.consul. A", "REFUSED", "miss"},
		{"", "web.service.consul. A", "10.1.0.1, 10.1.0.2", "miss"},
		{"", "gone.node.consul. A", "NXDOMAIN", "negative"},
		{"node:n1 service:*", "green.web.service.consul. A", "REFUSED", "miss"},
		{"", "none.web.service.consul. A", "REFUSED", "miss"},
		{"", "gone.node.consul. A", "REFUSED", "miss"},
		{readsAll, "db.service.consul. A", "10.2.0.1", "miss"},
	} {
		if step.may != "" {
			src.access = dnstest.ReadToken(t, step.may)
		}
		answer, path := d.ask(step.ask)
		if answer == "10.1.0.2, 10.1.0.1" {
			answer = "10.1.0.1, 10.1.0.2"
		}
		if answer != step.answer || path != step.path {
			t.Errorf("%s with %q: %s by %q, want %s by %q", step.ask, step.may, answer, path, step.answer, step.path)
		}
	}
}

// TestCapturedAccess checks that a prepared query uses its own token, and resolves it again when tokens change.
func TestCapturedAccess(t *testing.T) { synctest.Test(t, testCapturedAccess) }

func testCapturedAccess(t *testing.T) {
	state := dnstest.Catalog(t, dnstest.ACLWorld)
	dnstest.AddPreparedQueries(t, state, catalog.PreparedQuery{Name: "own", Service: dnstest.QueryFor("db")}, catalog.PreparedQuery{Name: "plain", Service: dnstest.QueryFor("db")})
	src := &aclSource{dnstest.LiveSource{State: state}, dnstest.ReadToken(t, "service:web node:*")}
	own := dnstest.ReadToken(t, readsAll)
	src.access.Captured = func(q *catalog.PreparedQuery) *resolve.Access {
		if q.Name == "own" {
			return own
		}
		return nil
	}
	d, _ := newMeteredCache(t, src, nil)
	try := func(ask, answer, path string) {
		t.Helper()
		if a, p := d.ask(ask); a != answer || p != path {
			t.Errorf("%s: %s by %q, want %s by %q", ask, a, p, answer, path)
		}
	}
	try("plain.query.consul. A", "REFUSED", "miss")
	try("own.query.consul. A", "10.2.0.1", "miss")
	try("own.query.consul. A", "10.2.0.1", "hit")
	own = dnstest.ReadToken(t, "node:*")
	dnstest.Apply(t, state, &command.SetLevel{Level: 2, Lineage: catalog.Lineage{1}},
		&command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: dnstest.PreparedID(9), Name: "p"}}})
	try("own.query.consul. A", "REFUSED", "miss")
	own = dnstest.ReadToken(t, readsAll)
	own.Expires = time.Now().Add(time.Hour)
	dnstest.Apply(t, state, &command.ChangeACL{Change: acl.Change{DeletePolicy: dnstest.PreparedID(9)}})
	try("own.query.consul. A", "10.2.0.1", "miss")
	try("own.query.consul. A", "10.2.0.1", "hit")
	own = dnstest.ReadToken(t, "node:*")
	time.Sleep(time.Hour)
	try("own.query.consul. A", "REFUSED", "miss")
}

// TestCacheWithGuards is TestCacheMatchesSlowPath for services with guards: braked, in slow start, or all critical.
func TestCacheWithGuards(t *testing.T) {
	dnstest.Slow(t)
	answered, braked := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		g := &catalog.Guard{
			WhenAllCritical: rapid.SampledFrom([]catalog.AllCritical{"", catalog.AnswerLastPassing, catalog.AnswerAll}).Draw(t, "when"),
			BrakePercent:    rapid.SampledFrom([]int{0, 10, 50}).Draw(t, "percent"), SlowStart: time.Second,
		}
		queries := [][]byte{drawQuery(t), drawQuery(t), drawQuery(t), drawQuery(t)}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			c := drawChange(t)
			transitions, _ := p.state.Snapshot().Transitions()
			brakes, _ := p.state.Snapshot().Brakes()
			braked += len(brakes)
			switch r, isRegister := c.(*command.Register); {
			case isRegister && r.Instance != nil:
				r.Instance.Guard = g
			case rapid.IntRange(0, 3).Draw(t, "storm") == 0:
				c = allTo(p.state.Snapshot(), drawStatus(t))
			case len(brakes) > 0 && rapid.IntRange(0, 3).Draw(t, "lift") == 0:
				c = &command.LiftBrake{Service: brakes[0].Service}
			case len(transitions) > 0 && rapid.Bool().Draw(t, "tend"):
				r := rapid.SampledFrom(transitions).Draw(t, "turn")
				c = &command.AdvanceTransitions{Transitions: []command.TransitionRef{{Node: r.Node, ID: r.ID, Index: r.Index, Step: r.Step + 1}}}
			}
			_, _ = p.state.Apply(p.state.Applied()+1, c) // some commands are invalid, which is fine
			if p.ask(t, queries[rapid.IntRange(0, 3).Draw(t, "query")]) {
				answered++
			}
		}
	})
	if answered == 0 || braked == 0 {
		t.Errorf("the cache answered %d times, of brakes there were %d", answered, braked)
	}
}

// allTo gives every check of an instance the same status.
func allTo(s *state.Snapshot, status catalog.Status) command.Command {
	all := &command.Batch{}
	checks, _ := s.ChecksIn("any")
	for _, c := range checks {
		if c.ServiceID != "" {
			all.Commands = append(all.Commands, &command.SetStatus{Node: c.Node, CheckID: c.ID, Status: status})
		}
	}
	return all
}

// TestEmptyGuard checks that a guard without settings does not change answers.
func TestEmptyGuard(t *testing.T) {
	dnstest.Slow(t)
	rapid.Check(t, func(t *rapid.T) {
		plain, guarded := state.New(), state.New()
		r, err := resolve.NewResolver(drawConfig(t))
		if err != nil {
			t.Fatal(err)
		}
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			c := drawChange(t)
			_, _ = plain.Apply(plain.Applied()+1, c)
			if reg, ok := c.(*command.Register); ok && reg.Instance != nil {
				with := *reg
				i := *reg.Instance
				i.Guard = &catalog.Guard{}
				with.Instance = &i
				c = &with
			}
			_, _ = guarded.Apply(guarded.Applied()+1, c)
			for _, name := range []string{"s0.service.consul.", "s1.service.consul.", "blue.s0.service.consul."} {
				for _, qtype := range []uint16{mdns.TypeA, mdns.TypeSRV} {
					q := resolve.Question{Name: name, Type: qtype}
					says := func(s *state.State) string {
						a := r.Resolve(q, resolve.View{Snapshot: s.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
						return fmt.Sprint(a.Rcode, a.Answer, a.Extra, a.Reason)
					}
					if want, got := says(plain), says(guarded); got != want {
						t.Fatalf("%s with guards\n%s\nwithout\n%s", name, got, want)
					}
				}
			}
		}
	})
}

// TestPreparedQueriesInOrder checks that nearer instances come first, also from the cache, and that "_ip" uses the
// client's address.
func TestPreparedQueriesInOrder(t *testing.T) {
	dnstest.Slow(t)
	state := dnstest.Catalog(t, `
node n1 10.0.0.1
node n2 10.0.0.2
node n3 10.0.0.3
service n1 ranked port=1 priority=7
service n2 ranked port=1 priority=9
service n3 ranked port=1
service n1 web port=1
service n2 web port=1
service n3 web port=1`)
	at := func(x float64) catalog.Coordinate { return catalog.Coordinate{Vec: []float64{x, 0, 0, 0, 0, 0, 0, 0}} }
	near := func(node string) catalog.ServiceQuery { q := dnstest.QueryFor("web"); q.Near = node; return q }
	ranked := func(node string) catalog.ServiceQuery { q := near(node); q.Service = "ranked"; return q }
	if _, err := state.Apply(state.Applied()+1, &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{
		{Node: "n1", Coord: at(1)}, {Node: "n2", Coord: at(2)}, {Node: "n3", Coord: at(4)},
	}}); err != nil {
		t.Fatal(err)
	}
	dnstest.AddPreparedQueries(t, state, catalog.PreparedQuery{Name: "n3", Service: near("n3")}, catalog.PreparedQuery{Name: "agent", Service: near("_agent")},
		catalog.PreparedQuery{Name: "me", Service: near("_ip")}, catalog.PreparedQuery{Name: "nobody", Service: ranked("nobody")},
		catalog.PreparedQuery{Name: "ranked", Service: ranked("_agent")})
	src := dnstest.FixedSource{Snapshot: state.Snapshot(), Ready: true, Node: "n2"}
	d, h := newMeteredCache(t, src, nil)
	order := func(answer string) string {
		var out []string
		for line := range strings.Lines(strings.ReplaceAll(answer, ", ", "\n")) {
			fields := strings.Fields(line)
			out = append(out, fields[len(fields)-1])
		}
		return strings.Join(out, " ")
	}
	for range 20 {
		for ask, want := range map[string]string{
			"n3.query.consul. A":       "10.0.0.3 10.0.0.2 10.0.0.1",
			"agent.query.consul. A":    "10.0.0.2 10.0.0.1 10.0.0.3",
			"ranked.query.consul. A":   "10.0.0.3",
			"ranked.query.consul. SRV": "n2.node.dc1.consul. n1.node.dc1.consul. n3.node.dc1.consul.",
		} {
			if got, path := d.ask(ask); order(got) != want || path == "" {
				t.Errorf("%s: %q by %q, want %s", ask, got, path, want)
			}
		}
		if got, path := d.ask("me.query.consul. A"); path != "" {
			t.Errorf("an answer for one client is kept: %s by %s", got, path)
		}
		for from, want := range map[string]string{"10.0.0.3": "10.0.0.3 10.0.0.2 10.0.0.1", "10.0.0.1": "10.0.0.1 10.0.0.2 10.0.0.3"} {
			reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "me.query.consul. A", From: from})
			var got []string
			for _, rr := range reply.Answer {
				got = append(got, rr.String())
			}
			if order(strings.Join(got, "\n")) != want {
				t.Errorf("for %s: %q, want %s", from, got, want)
			}
		}
	}
	reply, _ := dnstest.Ask(t, h, dnstest.Case{Ask: "me.query.consul. A", EDNS: "1232 ecs=10.0.0.3/32"})
	if first, o := reply.Answer[0].String(), reply.IsEdns0(); !strings.HasSuffix(first, "10.0.0.3") || !strings.Contains(o.String(), "10.0.0.3/32/32") {
		t.Errorf("on behalf of n3: %s\n%s", first, o)
	}
	if got, _ := d.ask("nobody.query.consul. SRV"); order(got) != "n3.node.dc1.consul. n1.node.dc1.consul. n2.node.dc1.consul." {
		t.Errorf("near nobody, priorities decide: %s", got)
	}
}
