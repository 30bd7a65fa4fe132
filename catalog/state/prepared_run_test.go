package state

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// mapSource holds each datacenter's instances by service. A nil datacenter cannot be queried.
type mapSource struct {
	in      map[string]map[string][]catalog.Entry
	nearest []string
	status  map[string]catalog.FailoverStatus
	asked   []string
}

func (p *mapSource) Entries(dc, service string) ([]catalog.Entry, error) {
	p.asked = append(p.asked, dc+"/"+service)
	services, known := p.in[dc]
	switch {
	case !known:
		return nil, catalog.Errorf(catalog.NotFound, "no datacenter")
	case services == nil:
		return nil, catalog.Errorf(catalog.Unavailable, "not ready")
	}
	return services[service], nil
}

func (p *mapSource) Datacenters() []string { return p.nearest }

func (p *mapSource) FailoverStatus(dc string) catalog.FailoverStatus {
	return p.status[catalog.Fold(dc)]
}

// entry returns an instance with a check. Each word is a tag, or key=value for its meta.
func entry(node string, status catalog.Status, words ...string) catalog.Entry {
	e := catalog.Entry{Node: &catalog.Node{Name: node, Meta: map[string]string{"rack": node}}, Instance: &catalog.Instance{Node: node, ID: node, Meta: map[string]string{}}}
	for _, w := range words {
		if key, value, is := strings.Cut(w, "="); is {
			e.Instance.Meta[key] = value
		} else {
			e.Instance.Tags = append(e.Instance.Tags, w)
		}
	}
	e.Checks = []*catalog.Check{{ID: "flaky", Status: status}}
	return e
}

func namesOf(entries []catalog.Entry) string {
	var out []string
	for _, e := range entries {
		out = append(out, e.Instance.ID)
	}
	return strings.Join(out, " ")
}

func TestRunChooses(t *testing.T) {
	web := []catalog.Entry{
		entry("a", catalog.Passing, "v1", "blue", "zone=x"), entry("b", catalog.Warning, "V1", "green"),
		entry("c", catalog.Critical, "v1"), entry("d", catalog.Maintenance, "v1", "blue"),
	}
	for want, q := range map[string]catalog.ServiceQuery{
		"a b":     {},
		"a":       {OnlyPassing: true},
		"a b c d": {IgnoreCheckIDs: []string{"flaky"}},
		"b":       {Tags: []string{"v1", "!Blue"}},
		"":        {Tags: []string{"v1", "!v1"}},
		"a ":      {ServiceMeta: map[string]string{"zone": "x"}},
		"b ":      {NodeMeta: map[string]string{"rack": "b"}},
		" ":       {NodeMeta: map[string]string{"rack": "b"}, OnlyPassing: true},
	} {
		q.Service = "web"
		p := &mapSource{in: map[string]map[string][]catalog.Entry{"": {"web": web}}}
		got := (&catalog.PreparedQuery{Service: q}).Run("dc1", p, health.CriteriaOf(&q).Healthy)
		if namesOf(got.Found) != strings.TrimSpace(want) || len(got.Seen) != 4 || got.Failovers != 0 || got.Unknown != nil {
			t.Errorf("%+v: %q, want %q; %+v", q, namesOf(got.Found), want, got)
		}
	}
}

func TestRunFailsOver(t *testing.T) {
	down, up := []catalog.Entry{entry("x", catalog.Critical)}, func(name string) map[string][]catalog.Entry {
		return map[string][]catalog.Entry{"web": {entry(name, catalog.Passing)}, "spare": {entry("spare-"+name, catalog.Passing)}}
	}
	for _, tt := range []struct {
		name     string
		failover catalog.QueryFailover
		asked    string
		found    string
		dc       string
		count    int
		unknown  bool
	}{
		{"nowhere", catalog.QueryFailover{}, "/web", "", "", 0, false},
		{"the nearest, home is not one of them", catalog.QueryFailover{NearestN: 1}, "/web dc2/web", "", "", 1, false},
		{"the nearest two", catalog.QueryFailover{NearestN: 2}, "/web dc2/web dc3/web", "three", "dc3", 2, false},
		{"a list, without those tried", catalog.QueryFailover{NearestN: 1, Datacenters: []string{"DC2", "dc1", "", "dc4", "dc3"}}, "/web dc2/web dc4/web dc3/web", "three", "dc3", 2, false},
		{"one that cannot be asked", catalog.QueryFailover{Datacenters: []string{"dc5", "dc2"}}, "/web dc5/web dc2/web", "", "", 2, true},
		{"one that cannot be asked, but another answers", catalog.QueryFailover{Datacenters: []string{"dc5", "dc3"}}, "/web dc5/web dc3/web", "three", "dc3", 2, false},
		{"a service here", catalog.QueryFailover{Targets: []catalog.QueryTarget{{Service: "spare"}}}, "/web /spare", "one", "", 1, false},
		{"a service elsewhere", catalog.QueryFailover{Targets: []catalog.QueryTarget{{Datacenter: "dc2"}, {Datacenter: "dc3", Service: "spare"}}}, "/web dc2/web dc3/spare", "spare-three", "dc3", 2, false},
	} {
		p := &mapSource{nearest: []string{"dc1", "dc2", "dc3"}, in: map[string]map[string][]catalog.Entry{
			"": {"web": down, "spare": {entry("one", catalog.Passing)}}, "dc2": {"web": down}, "dc3": up("three"), "dc5": nil,
		}}
		got := (&catalog.PreparedQuery{Service: catalog.ServiceQuery{Service: "web", Failover: tt.failover}}).Run("dc1", p, health.Criteria{}.Healthy)
		if asked := strings.Join(p.asked, " "); asked != tt.asked {
			t.Errorf("%s: asked %s, want %s", tt.name, asked, tt.asked)
		}
		if namesOf(got.Found) != tt.found || got.Datacenter != tt.dc || got.Failovers != tt.count || (got.Unknown != nil) != tt.unknown {
			t.Errorf("%s: %q from %q, %d failovers, unknown %v", tt.name, namesOf(got.Found), got.Datacenter, got.Failovers, got.Unknown)
		}
		if tt.found == "" && (namesOf(got.Seen) != "x" || got.Service != "web") {
			t.Errorf("%s: seen %q", tt.name, namesOf(got.Seen))
		}
	}
}

// An unreachable datacenter is used only if no other has an instance. An excluded one is never used.
func TestRunUsesLostDatacentersLast(t *testing.T) {
	lost, fit, stopped := catalog.FailoverLost, catalog.FailoverOK, catalog.FailoverStopped
	for _, tt := range []struct {
		name     string
		us, ap   catalog.FailoverStatus
		apIsDown bool
		failover catalog.QueryFailover
		asked    string
		found    string
		lost     bool
	}{
		{"all well", fit, fit, false, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web us/web", "us-1", false},
		{"the first is lost", lost, fit, false, catalog.QueryFailover{Datacenters: []string{"US", "ap"}}, "/web ap/web", "ap-1", false},
		{"and the second has none", lost, fit, true, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web ap/web us/web", "us-1", true},
		{"both are lost", lost, lost, false, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web us/web", "us-1", true},
		{"the first is taken out", stopped, fit, false, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web ap/web", "ap-1", false},
		{"and the second has none", stopped, fit, true, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web ap/web", "", false},
		{"and the second is lost", stopped, lost, false, catalog.QueryFailover{Datacenters: []string{"us", "ap"}}, "/web ap/web", "ap-1", true},
		{"the nearest that is fit", lost, fit, false, catalog.QueryFailover{NearestN: 1}, "/web ap/web", "ap-1", false},
		{"the nearest is taken out", stopped, fit, false, catalog.QueryFailover{NearestN: 1}, "/web ap/web", "ap-1", false},
		{"the nearest, all are lost", lost, lost, false, catalog.QueryFailover{NearestN: 1}, "/web us/web", "us-1", true},
		{"a target", lost, fit, false, catalog.QueryFailover{Targets: []catalog.QueryTarget{{Datacenter: "us"}, {Datacenter: "ap", Service: "spare"}}}, "/web ap/spare us/web", "us-1", true},
	} {
		ap := map[string][]catalog.Entry{"web": {entry("ap-1", catalog.Passing)}}
		if tt.apIsDown {
			ap = map[string][]catalog.Entry{}
		}
		p := &mapSource{
			nearest: []string{"dc1", "us", "ap"}, status: map[string]catalog.FailoverStatus{"us": tt.us, "ap": tt.ap},
			in: map[string]map[string][]catalog.Entry{"": {}, "us": {"web": {entry("us-1", catalog.Passing)}}, "US": nil, "ap": ap},
		}
		got := (&catalog.PreparedQuery{Service: catalog.ServiceQuery{Service: "web", Failover: tt.failover}}).Run("dc1", p, health.Criteria{}.Healthy)
		fromLost := p.FailoverStatus(got.Datacenter) == lost
		if asked := strings.Join(p.asked, " "); asked != tt.asked || namesOf(got.Found) != tt.found || fromLost != tt.lost {
			t.Errorf("%s: asked %s, found %q, lost %v; want %s, %q, %v", tt.name, asked, namesOf(got.Found), fromLost, tt.asked, tt.found, tt.lost)
		}
	}
}

func TestArrange(t *testing.T) {
	s := New()
	at := func(x float64) catalog.Coordinate { return catalog.Coordinate{Vec: []float64{x, 0, 0, 0, 0, 0, 0, 0}} }
	apply(t, s, instance("n1", "10.0.0.1", "a", "web"), instance("n2", "10.0.0.2", "b", "web"),
		instance("n3", "10.0.0.3", "c", "web"), instance("n4", "10.0.0.4", "d", "web"))
	if _, err := s.Apply(s.Applied()+1, &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{
		{Node: "n1", Coord: at(3)}, {Node: "n2", Coord: at(1)}, {Node: "n3", Coord: at(2)},
	}}); err != nil {
		t.Fatal(err)
	}
	snap := s.Snapshot()
	rng := rand.New(rand.NewPCG(1, 2))
	seen := map[string]bool{}
	for range 200 {
		entries := slices.Clone(snap.Entries("web"))
		snap.Arrange(entries, "", rng)
		seen[namesOf(entries)] = true
		snap.Arrange(entries, "n2", rng)
		if got := namesOf(entries); got != "b c a d" {
			t.Fatalf("from n2: %s", got)
		}
		snap.Arrange(entries, "n4", rng) // it has no coordinate
		if got := namesOf(entries); !strings.HasPrefix(got, "d ") {
			t.Fatalf("from n4: %s", got)
		}
	}
	if len(seen) != 24 {
		t.Errorf("%d orders of 24 came up", len(seen))
	}
	origin := catalog.QueryOrigin{Agent: "n1", Client: netip.MustParseAddr("10.0.0.3")}
	for near, want := range map[string]string{"": "", "_agent": "n1", "_ip": "n3", "n9": "n9"} {
		if got := snap.NearNode(near, origin); got != want {
			t.Errorf("near %q is %q, want %q", near, got, want)
		}
	}
	if got := fmt.Sprint(snap.NearNode("_ip", catalog.QueryOrigin{}), snap.NearNode("_ip", catalog.QueryOrigin{Client: netip.MustParseAddr("192.0.2.1")})); got != "" {
		t.Errorf("an unknown address resolves to %q", got)
	}
}
