package resolve_test

import (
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

// nodesIn is [nodesFor] for a name under service.consul.
func nodesIn(t *testing.T, snap *state.Snapshot, name string) string {
	t.Helper()
	return nodesFor(t, snap, name+".service.consul.")
}

// nodesFor returns the sorted nodes of a [guardedFleet] whose addresses are in an answer.
func nodesFor(t *testing.T, snap *state.Snapshot, name string) string {
	t.Helper()
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	var nodes []byte
	for _, rr := range r.Resolve(resolve.Question{Name: name, Type: mdns.TypeA}, resolve.View{Snapshot: snap, Ready: true}, rand.New(rand.NewPCG(1, 2))).Answer {
		nodes = append(nodes, 'a'-1+rr.(*mdns.A).A.To4()[3])
	}
	slices.Sort(nodes)
	return string(nodes)
}

func TestOverlay(t *testing.T) {
	brake, all := &catalog.Guard{BrakePercent: 40}, &catalog.Guard{WhenAllCritical: catalog.AnswerAll}
	for _, tc := range []struct {
		name       string
		guard      *catalog.Guard
		kind       state.ExclusionKind
		nodes      string
		apart      time.Duration
		web, byTag string // byTag asks for the tag of node a
	}{
		{"a failure", nil, state.Failed, "a", 0, "bcd", ""},
		{"all fail", nil, state.Failed, "a b c d", 0, "", ""},
		{"a tag is gone", nil, state.Untagged, "a", 0, "abcd", ""},
		{"a host is down", nil, state.HostDown, "a b", 0, "cd", "a"},
		{"all hosts are down", nil, state.HostDown, "a b c d", 0, "abcd", "a"},
		{"a brake keeps failures", brake, state.Failed, "a b", time.Second, "abcd", "a"},
		{"and hosts", brake, state.HostDown, "a b", time.Second, "abcd", "a"},
		{"unless they are far apart", brake, state.Failed, "a b", time.Minute, "cd", ""},
		{"all critical", all, state.Failed, "a b c d", 0, "abcd", "a"},
		{"no guard keeps what was removed", all, state.Removed, "a b c d", 0, "", ""},
	} {
		s := guardedFleet(t, "a b c d", tc.guard)
		o := state.NewOverlay(s)
		var list []state.Exclusion
		for i, n := range strings.Fields(tc.nodes) {
			list = append(list, state.Exclusion{Node: n, ID: "web", Kind: tc.kind, Tag: "t" + n, Since: time.Time{}.Add(time.Duration(i) * tc.apart)})
		}
		o.Set(list)
		if web, byTag := nodesIn(t, o.Snapshot(), "web"), nodesIn(t, o.Snapshot(), "ta.web"); web != tc.web || byTag != tc.byTag {
			t.Errorf("%s: %q and by tag %q, want %q and %q", tc.name, web, byTag, tc.web, tc.byTag)
		}
		if got := nodesIn(t, s.Snapshot(), "web") + nodesIn(t, s.Snapshot(), "ta.web"); got != "abcda" {
			t.Errorf("%s: the committed rows answer %q", tc.name, got)
		}
	}
}

// The instance on node a has lost its tag "ta", and the catalog does not have that change yet.
func TestOverlayAddsNoInstanceToAQuery(t *testing.T) {
	for tags, want := range map[string]string{
		"":        "abc",
		"!ta":     "bc",
		"!TA":     "bc",
		"!tb":     "ac",
		"!ta !tb": "c",
		"tb !ta":  "b",
		"ta":      "",
	} {
		s := guardedFleet(t, "a b c", nil)
		query := dnstest.QueryFor("web")
		query.Tags = strings.Fields(tags)
		dnstest.AddPreparedQueries(t, s, catalog.PreparedQuery{Name: "q", Service: query})
		o := state.NewOverlay(s)
		o.Set([]state.Exclusion{{Node: "a", ID: "web", Kind: state.Untagged, Tag: "ta"}})

		if got := nodesFor(t, o.Snapshot(), "q.query.consul."); got != want {
			t.Errorf("tags %q: %q, want %q", tags, got, want)
		}
	}
}

// Node a has the instances "web" and "web:ta". The first loses the tag "ta" after the second has failed.
func TestLostTagHidesNoFailure(t *testing.T) {
	s := guardedFleet(t, "a", nil)
	dnstest.Apply(t, s, &command.Register{
		Node: catalog.Node{Name: "a"}, SkipNodeUpdate: true,
		Instance: &catalog.Instance{ID: "web:ta", Name: "api", Port: 81, Weights: catalog.DefaultWeights},
	})
	o := state.NewOverlay(s)
	o.Set([]state.Exclusion{
		{Node: "a", ID: "web:ta", Kind: state.Failed},
		{Node: "a", ID: "web", Kind: state.Untagged, Tag: "ta"},
	})

	if before, after := nodesIn(t, s.Snapshot(), "api"), nodesIn(t, o.Snapshot(), "api"); before != "a" || after != "" {
		t.Errorf("%q in the catalog and %q with the overlay, want %q and nothing", before, after, "a")
	}
}

// All nodes have the tag "primary". Some do not report.
func TestNodesThatDoNotReport(t *testing.T) {
	for _, tc := range []struct {
		name, nodes  string
		is           catalog.Condition
		web, primary string
	}{
		{"one that announces stays", "a", health.Announcing, "abcd", "abcd"},
		{"so do most", "a b c", health.Announcing, "abcd", "abcd"},
		{"one that lost a lock yields its role", "a", health.LostLock, "abcd", "bcd"},
		{"but not to nobody", "a b c d", health.LostLock, "abcd", "abcd"},
		{"a minority of older agents goes", "a", health.Unheard, "bcd", "bcd"},
		{"half of them stay, but yield their roles", "a b", health.Unheard, "abcd", "cd"},
	} {
		s := guardedFleet(t, "a b c d", nil)
		for _, i := range s.Snapshot().InstancesOf("web") {
			i.Tags = []string{"primary"}
			r := &command.Register{Node: catalog.Node{Name: i.Node}, SkipNodeUpdate: true, Instance: i}
			if strings.Contains(tc.nodes, i.Node) {
				r.Checks = []*catalog.Check{health.NodeCheck(i.Node, tc.is)}
			}
			dnstest.Apply(t, s, r)
		}
		if web, primary := nodesIn(t, s.Snapshot(), "web"), nodesIn(t, s.Snapshot(), "primary.web"); web != tc.web || primary != tc.primary {
			t.Errorf("%s: %q and by tag %q, want %q and %q", tc.name, web, primary, tc.web, tc.primary)
		}
	}
}

// An explanation tells a deregistration from maintenance, although both are a maintenance check in the overlay.
func TestOverlayIsExplained(t *testing.T) {
	r, err := resolve.NewResolver(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[state.ExclusionKind]string{
		state.Removed:     "deregistered; 1 instance: 1 deregistered or in maintenance",
		state.Maintenance: "in maintenance; 1 instance: 1 in maintenance",
		state.Failed:      "critical; 1 instance: 1 critical",
	} {
		o := state.NewOverlay(guardedFleet(t, "a", nil))
		o.Set([]state.Exclusion{{Node: "a", ID: "web", Kind: kind, Evidence: "It says that it is deregistered."}})
		e := r.Explain(resolve.Question{Name: "web.service.consul.", Type: mdns.TypeA}, resolve.View{Snapshot: o.Snapshot(), Ready: true}, rand.New(rand.NewPCG(1, 2)))
		if got := e.Steps[0].Considered[0].Verdict.String() + "; " + e.Answer.Reason.String(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
