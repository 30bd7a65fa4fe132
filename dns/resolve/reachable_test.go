package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// farNodes has the nodes whose names start with "far".
type farNodes struct{}

func (farNodes) Has(node string) bool { return strings.HasPrefix(node, "far") }

// webOn returns a catalog with an instance of web for each "NODE OPTIONS" of a list.
func webOn(t *testing.T, list string) *state.State {
	var text strings.Builder
	for n, instance := range strings.Split(list, ", ") {
		node, options, _ := strings.Cut(instance, " ")
		fmt.Fprintf(&text, "node %s 10.0.0.%d\nservice %s web port=80 %s\n", node, n+1, node, options)
	}

	rows := dnstest.Catalog(t, text.String())
	mustApply(t, rows, &command.SetLevel{Level: catalog.Level})
	return rows
}

func mustApply(t *testing.T, rows *state.State, c command.Command) {
	t.Helper()
	if _, err := rows.Apply(rows.Applied()+1, c); err != nil {
		t.Fatal(err)
	}
}

func viewWithFarNodes(rows *state.State) resolve.View {
	return resolve.View{Snapshot: rows.Snapshot(), Ready: true, OutOfReach: farNodes{}}
}

// verdictsFor returns the nodes that are in an answer, and after a slash those that it leaves out as out of reach.
func verdictsFor(t *testing.T, view resolve.View, ask string, change func(*resolve.Config)) string {
	e := resolver(t, change).Explain(question(t, ask), view, rand.New(rand.NewPCG(1, 1)))
	return nodesByVerdict(e, resolve.OutOfReach)
}

// nodesByVerdict returns the nodes that are in an answer, and after a slash those with another verdict.
func nodesByVerdict(e resolve.Explanation, other resolve.Verdict) string {
	nodes := map[resolve.Verdict][]string{}
	for _, c := range e.Steps[0].Considered {
		nodes[c.Verdict] = append(nodes[c.Verdict], c.Node.Name)
		slices.Sort(nodes[c.Verdict])
	}

	text := strings.Join(nodes[resolve.Answered], " ") + " / " + strings.Join(nodes[other], " ")
	return strings.TrimSuffix(text, " / ")
}

func TestPreferReachable(t *testing.T) {
	const (
		a    = "web.service.consul. A"
		aaaa = "web.service.consul. AAAA"
		srv  = "web.service.consul. SRV"
	)

	for _, tc := range []struct {
		name, instances, ask, want string
	}{
		{"an address", "n1, far1", a, "n1 / far1"},
		{"an SRV record", "n1, far1", srv, "n1 / far1"},
		{"an HTTPS record", "n1 alpn=h2, far1 alpn=h2", "web.service.consul. HTTPS", "n1 / far1"},
		{"a host name", "n1 addr=a.example, far1 addr=b.example", a, "n1 / far1"},
		{"no name becomes empty", "far1, far2", a, "far1 far2"},
		{"a quarter remains", "n1, far1, far2, far3", a, "n1 / far1 far2 far3"},
		{"less than a quarter would remain", "n1, far1, far2, far3, far4", a, "far1 far2 far3 far4 n1"},
		{"a failing instance replaces none", "n1 status=critical, far1", a, "far1"},
		{"a failing instance does not count", "n1, far1, far2, far3, far4 status=critical", a, "n1 / far1 far2 far3"},
		{"a warning is healthy", "n1 status=warning, far1", a, "n1 / far1"},
		{"no failover to a stand-by", "n1 priority=2, far1 priority=1", a, "far1"},
		{"each priority by itself", "far1 priority=1, n1 priority=2, far2 priority=2", srv, "far1 n1 / far2"},
		{"the only holder of a tag", "n1, far1 tags=blue", "blue.web.service.consul. A", "far1"},
		{"one holder of a tag among others", "n1 tags=blue, far1 tags=blue", "blue.web.service.consul. A", "n1 / far1"},
		{"the only IPv4 address", "n1 addr=fd00::1, far1", a, "far1"},
		{"the only IPv6 address", "n1, far1 lan_ipv6=fd00::2", aaaa, "far1"},
		{"its IPv4 address has a rival", "n1, far1 lan_ipv6=fd00::2", a, "n1 / far1"},
		{"SRV keeps the only target of a family", "n1 addr=fd00::1, far1", srv, "far1 n1"},
		{"a node's own name", "n1, far1", "far1.node.consul. A", "far1"},
	} {
		if got := verdictsFor(t, viewWithFarNodes(webOn(t, tc.instances)), tc.ask, nil); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestPreferReachableWithOtherFeatures(t *testing.T) {
	register := func(rows *state.State, node string, edit func(*catalog.Instance)) {
		i := *rows.Snapshot().Instance(node, "web")
		edit(&i)
		mustApply(t, rows, &command.Register{Node: *rows.Snapshot().Node(node), Instance: &i})
	}
	check := func(name string, view resolve.View, ask string, change func(*resolve.Config), want string) {
		t.Helper()
		if got := verdictsFor(t, view, ask, change); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	const web = "web.service.consul. A"

	pair := viewWithFarNodes(webOn(t, "n1, far1"))
	check("the key is off", pair, web, func(c *resolve.Config) { c.PreferReachable = false }, "far1 n1")

	stale := viewWithFarNodes(webOn(t, "n1, far1, far2, far3, far4"))
	stale.Age = time.Minute
	check("with a stale copy, one is enough", stale, web, nil, "n1 / far1 far2 far3 far4")

	rows := webOn(t, "n1, far1, far2")
	register(rows, "far1", func(i *catalog.Instance) { i.TagRules = []catalog.TagRule{{Tag: "primary", Exclusive: true}} })
	check("the holder of an exclusive tag stays", viewWithFarNodes(rows), web, nil, "far1 n1 / far2")

	rows = webOn(t, "n1 status=critical, far1 status=critical")
	for _, node := range []string{"n1", "far1"} {
		register(rows, node, func(i *catalog.Instance) { i.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerAll} })
	}
	check("what a guard keeps stays", viewWithFarNodes(rows), web, nil, "far1 n1")

	rows = webOn(t, "n1, far1")
	register(rows, "far1", func(i *catalog.Instance) { i.Locality = &catalog.Locality{Region: "eu", Zone: "a"} })
	check("prefer_local chooses among the reachable", viewWithFarNodes(rows), web, func(c *resolve.Config) {
		c.PreferLocal = true
		c.Locality = catalog.Locality{Region: "eu", Zone: "a"}
	}, "n1 / far1")
}

func TestPreferReachableStaysInItsDatacenter(t *testing.T) {
	remote := resolve.View{Snapshot: webOn(t, "n9 addr=10.2.0.1, far9 addr=10.2.0.2").Snapshot(), Ready: true}

	for _, tc := range []struct {
		name, instances, ask, want string
	}{
		{"another datacenter", "n1", "web.service.dc2.consul. A", "far9 n9"},
		{"all datacenters", "n1, far1", "web.service.all.dcs.consul. A", "far9 n1 n9 / far1"},
		{"a remote instance replaces no local one", "far1", "web.service.all.dcs.consul. A", "far1 far9 n9"},
		{"the nearest does not fail over", "far1", "web.service.nearest.dcs.consul. A", "far1"},
		{"a prepared query", "n1, far1", "q.query.consul. A", "n1 / far1"},
		{"a prepared query does not fail over", "far1", "q.query.consul. A", "far1"},
		{"a prepared query that has failed over", "n1 status=critical", "q.query.consul. A", "far9 n9"},
	} {
		rows := webOn(t, tc.instances)
		mustApply(t, rows, &command.SetPreparedQuery{Checked: true, Query: catalog.PreparedQuery{
			ID: "00000000-0000-4000-8000-000000000001", Name: "q",
			Service: catalog.ServiceQuery{Service: "web", Failover: catalog.QueryFailover{NearestN: 1}},
		}})

		view := viewWithFarNodes(rows)
		view.Remote = dnstest.Remote(func(dc string) (resolve.View, bool) { return remote, dc == "dc2" }, "dc2")
		if got := verdictsFor(t, view, tc.ask, nil); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}
