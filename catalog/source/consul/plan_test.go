package consul

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"uuid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

// table is the catalog of one side in a test.
type table struct {
	t     *testing.T
	state *state.State
	index uint64
	ids   map[string]string // node IDs by name
}

func newTable(t *testing.T) *table {
	b := &table{t: t, state: state.New(), ids: map[string]string{}}
	b.apply(&command.SetLineage{Lineage: catalog.NewLineage()})
	b.apply(&command.SetLevel{Level: catalog.Level, Lineage: b.state.Snapshot().Lineage()})
	return b
}

func (b *table) apply(c command.Command) command.Result {
	b.t.Helper()
	b.index++
	res, err := b.state.Apply(b.index, c)
	if err != nil {
		b.t.Fatalf("%T: %v", c, err)
	}
	return res
}

// set registers an agent's node and services. In "web1 10.0.0.1 api:80 db:5432!", db is critical. "db:5432?" has an
// expired TTL check.
func (b *table) set(line string) {
	words := strings.Fields(line)
	id := cmp.Or(b.ids[words[0]], uuid.New().String())
	b.ids[words[0]] = id
	node := catalog.Node{ID: id, Name: words[0], Address: words[1]}
	if old := b.state.Snapshot().Node(node.Name); old != nil && old.Copied() {
		b.apply(&command.Register{Node: old.Aside()}) // as the leader does
	}
	b.apply(&command.Register{Node: node, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Name: "Serf Health Status", Status: catalog.Passing}}})
	for _, w := range words[2:] {
		w, bad := strings.CutSuffix(w, "!")
		w, expired := strings.CutSuffix(w, "?")
		name, port, _ := strings.Cut(w, ":")
		number, _ := strconv.Atoi(port)
		check := &catalog.Check{ID: "check:" + name, Name: name, Status: catalog.Passing, ServiceID: name}
		if bad {
			check.Status = catalog.Critical
		} else if expired {
			check.Status, check.Type, check.Output = catalog.Critical, "ttl", "TTL expired"
		}
		b.apply(&command.Register{
			Node: node, Instance: &catalog.Instance{ID: name, Name: name, Port: number, Weights: catalog.DefaultWeights},
			Checks: []*catalog.Check{check},
		})
	}
}

// drop removes what an agent registered.
func (b *table) drop(words string) {
	node, service, _ := strings.Cut(words, " ")
	b.apply(&command.Deregister{Node: node, ServiceID: service})
}

// String lists the nodes in the syntax of set. Copies are marked with ~.
func (b *table) String() string {
	var lines []string
	for _, h := range HostsOf(b.state.Snapshot()) {
		words := []string{h.Node.Name, h.Node.Address}
		if h.copied(nil) {
			words[0] = "~" + words[0]
		}
		for _, i := range h.Instances {
			w := fmt.Sprintf("%s:%d", i.Name, i.Port)
			if catalog.Worst(b.state.Snapshot().ChecksOfInstance(h.Node.Name, i.ID)) == catalog.Critical {
				w += "!"
			}
			words = append(words, w)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

// converge copies in both directions until nothing changes, and returns the number of rounds.
func converge(t *testing.T, muster, consul *table) int {
	t.Helper()
	for round := range 10 {
		in, out := ToMuster("dc1"), ToConsul(muster.state.Snapshot())
		to, _, _ := in.Plan(HostsOf(consul.state.Snapshot()), HostsOf(muster.state.Snapshot()))
		for _, c := range to {
			muster.apply(c.command())
		}
		from, _, _ := out.Plan(HostsOf(muster.state.Snapshot()), HostsOf(consul.state.Snapshot()))
		for _, c := range from {
			consul.apply(c.command())
		}
		if len(to)+len(from) == 0 {
			return round
		}
	}
	t.Fatalf("no end of changes\nmuster: %v\nconsul: %v", muster, consul)
	return 0
}

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name           string
		muster, consul []string // "web1 10.0.0.1 api:80" registers, "-web1 api" removes, "!web1" fails, "=" syncs
		musterHas      string
		consulHas      string
	}{
		{"both ways", []string{"m1 10.0.0.1 api:80"}, []string{"c1 10.0.0.2 db:5432"},
			"m1 10.0.0.1 api:80; ~c1 10.0.0.2 db:5432", "c1 10.0.0.2 db:5432; ~m1-muster 10.0.0.1 api:80"},
		{"one host with agents of both", []string{"h 10.0.0.1 api:80"}, []string{"h 10.0.0.1 db:5432!"},
			"h 10.0.0.1 api:80; ~h-consul 10.0.0.1 db:5432!", "h 10.0.0.1 db:5432!; ~h-muster 10.0.0.1 api:80"},
		{"each side's own wins", []string{"h 10.0.0.1 api:80! db:5432"}, []string{"h 10.0.0.1 api:80"},
			"h 10.0.0.1 api:80! db:5432", "h 10.0.0.1 api:80; ~h-muster 10.0.0.1 db:5432"},
		{"a service moves to muster", []string{"=", "h 10.0.0.1 api:80"}, []string{"h 10.0.0.1 api:80", "=", "-h api"},
			"h 10.0.0.1 api:80", "h 10.0.0.1; ~h-muster 10.0.0.1 api:80"},
		{"its copy stays until it passes", []string{"=", "h 10.0.0.1 api:80!"}, []string{"h 10.0.0.1 api:80", "="},
			"h 10.0.0.1 api:80!; ~h-consul 10.0.0.1 api:80", "h 10.0.0.1 api:80"},
		{"unless it is critical too", []string{"=", "h 10.0.0.1 api:80!"}, []string{"h 10.0.0.1 api:80!", "="},
			"h 10.0.0.1 api:80!", "h 10.0.0.1 api:80!"},
		{"and does not come back when it fails", []string{"=", "h 10.0.0.1 api:80", "=", "h 10.0.0.1 api:80!"}, []string{"h 10.0.0.1 api:80", "=", "="},
			"h 10.0.0.1 api:80!", "h 10.0.0.1 api:80"},
		{"a program that reports to Consul returns after a failure", []string{"h 10.0.0.1 api:80?"}, []string{"h 10.0.0.1 api:80", "=", "h 10.0.0.1 api:80?", "=", "h 10.0.0.1 api:80"},
			"h 10.0.0.1 api:80!; ~h-consul 10.0.0.1 api:80", "h 10.0.0.1 api:80"},
		{"and stays in Consul when it reports to muster", []string{"h 10.0.0.1 api:80?", "=", "h 10.0.0.1 api:80"}, []string{"h 10.0.0.1 api:80", "=", "=", "h 10.0.0.1 api:80?"},
			"h 10.0.0.1 api:80", "h 10.0.0.1 api:80!; ~h-muster 10.0.0.1 api:80"},
		{"Consul's agent is stopped without leaving", []string{"h 10.0.0.1 api:80"}, []string{"h 10.0.0.1 api:80", "=", "!h"},
			"h 10.0.0.1 api:80", "h 10.0.0.1 api:80; ~h-muster 10.0.0.1 api:80"},
		{"a dead host does not return until Consul notices", []string{"h 10.0.0.1 api:80", "=", "!h"}, []string{"h 10.0.0.1 api:80"},
			"h 10.0.0.1 api:80", "h 10.0.0.1 api:80"},
		{"and back", []string{"h 10.0.0.1 api:80", "=", "-h"}, []string{"=", "h 10.0.0.1 api:80"},
			"~h 10.0.0.1 api:80", "h 10.0.0.1 api:80"},
		{"what is gone goes", []string{"m1 10.0.0.1 api:80 web:81", "=", "-m1 web"}, []string{"c1 10.0.0.2 db:5432", "=", "-c1"},
			"m1 10.0.0.1 api:80", "~m1-muster 10.0.0.1 api:80"},
		{"the servers are each side's own affair", []string{"m1 10.0.0.1 consul:8300"}, []string{"c1 10.0.0.2 consul:8300"},
			"m1 10.0.0.1 consul:8300; ~c1 10.0.0.2", "c1 10.0.0.2 consul:8300"},
	} {
		t.Run(c.name, func(t *testing.T) {
			muster, consul := newTable(t), newTable(t)
			steps := func(b *table, lines []string) (rest []string) {
				for n, line := range lines {
					if line == "=" {
						return lines[n+1:]
					}
					if gone, is := strings.CutPrefix(line, "-"); is {
						b.drop(gone)
					} else if dead, is := strings.CutPrefix(line, "!"); is {
						b.apply(&command.SetStatus{Node: dead, CheckID: catalog.SerfHealth, Status: catalog.Critical})
					} else {
						b.set(line)
					}
				}
				return nil
			}
			for len(c.muster)+len(c.consul) > 0 {
				c.muster, c.consul = steps(muster, c.muster), steps(consul, c.consul)
				converge(t, muster, consul)
			}
			if got := muster.String(); got != c.musterHas {
				t.Errorf("muster has %s\nwant       %s", got, c.musterHas)
			}
			if got := consul.String(); got != c.consulHas {
				t.Errorf("consul has %s\nwant       %s", got, c.consulHas)
			}
			for _, b := range []*table{muster, consul} {
				for _, h := range HostsOf(b.state.Snapshot()) {
					if b.state.Snapshot().Check(h.Node.Name, catalog.SerfHealth) != nil && h.copied(nil) {
						t.Errorf("the copy %s would be taken for a lost member", h.Node.Name)
					}
				}
			}
		})
	}
}

func TestHoldsReachConsulAndStayOnCopies(t *testing.T) {
	muster, consul := newTable(t), newTable(t)
	muster.set("m1 10.0.0.1 api:80")
	api := catalog.Selection{Service: "api"}
	consul.state = state.NewFollower() // like Consul, it has no reserved checks
	consul.set("c1 10.0.0.2 api:80")
	for _, step := range []struct {
		do   command.Command
		held bool
	}{{&command.SetHold{Hold: catalog.Hold{Selection: api}, Force: true}, true}, {&command.LiftHold{Selection: api}, false}} {
		muster.apply(step.do)
		converge(t, muster, consul)
		id := catalog.HoldCheckID("api")
		if here, there := muster.state.Snapshot().Check("c1", id), consul.state.Snapshot().Check("m1-muster", id); (here != nil) != step.held || (there != nil) != step.held {
			t.Errorf("after %T: the copy in muster has %v, and that in Consul %v", step.do, here, there)
		}
	}
}

// A cluster with services on the hosts a and b is replaced by one that has only a.
func TestRebuiltClusterRemovesItsOldCopies(t *testing.T) {
	for _, c := range []struct {
		name    string
		servers []int
		stays   bool // the copy of b
	}{
		{"on the same servers", []int{1, 2, 3}, false},
		{"on most of them", []int{1, 2, 4}, false},
		{"another cluster that got one server", []int{1, 4, 5}, true},
		{"another cluster", []int{4}, true},
	} {
		consul := newTable(t)
		cluster := func(servers []int, hosts ...string) {
			muster := newTable(t)
			for _, n := range servers {
				muster.set(fmt.Sprintf("s%d 10.0.0.%[1]d consul:8300", n))
			}
			for _, h := range hosts {
				muster.set(h)
			}
			converge(t, muster, consul)
		}
		cluster([]int{1, 2, 3}, "a 10.0.1.1 api:80", "b 10.0.1.2 db:5432")
		cluster(c.servers, "a 10.0.1.1 api:80")
		if got := consul.String(); !strings.Contains(got, "~a-muster 10.0.1.1 api:80") || strings.Contains(got, "db:5432") != c.stays {
			t.Errorf("%s: Consul has %s", c.name, got)
		}
	}
}

// tenThousand returns a Consul catalog with 10,000 instances on 500 nodes, and a muster catalog with copies of them.
func tenThousand(b *testing.B) (from, to []Host) {
	consul, muster := state.New(), state.New()
	index := uint64(0)
	for n := range 500 {
		for i := range 20 {
			index++
			_, err := consul.Apply(index, &command.Register{
				Node:     catalog.Node{Name: fmt.Sprintf("n%d", n), Address: fmt.Sprintf("10.1.%d.%d", n/250, n%250+1)},
				Instance: &catalog.Instance{ID: fmt.Sprintf("s%d", i), Name: fmt.Sprintf("svc%d", i), Port: 8000 + i, Tags: []string{"v1"}, Meta: map[string]string{"team": "a"}, Weights: catalog.DefaultWeights},
				Checks:   []*catalog.Check{{ID: fmt.Sprintf("c%d", i), Name: "http", Status: catalog.Passing, ServiceID: fmt.Sprintf("s%d", i), Output: "HTTP GET http://127.0.0.1:8000/health: 200 OK"}},
			})
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	from = HostsOf(consul.Snapshot())
	d := ToMuster("dc1")
	plan, _, _ := d.Plan(from, nil)
	for _, c := range plan {
		index++
		if _, err := muster.Apply(index, c.Register); err != nil {
			b.Fatal(err)
		}
	}
	return from, HostsOf(muster.Snapshot())
}

// BenchmarkPlan compares catalogs that are in sync.
func BenchmarkPlan(b *testing.B) {
	from, to := tenThousand(b)
	d := ToMuster("dc1")
	for b.Loop() {
		if plan, _, _ := d.Plan(from, to); len(plan) > 0 {
			b.Fatal("there is something to do")
		}
	}
}

func TestNodesWithoutAnAddressAreCopied(t *testing.T) {
	muster, consul := newTable(t), newTable(t)
	for name, side := range map[string]*table{"m": muster, "c": consul} {
		for service, address := range map[string]string{"pod-" + name: "10.1.0.1", "nowhere": ""} {
			i := &catalog.Instance{ID: service, Name: service, Address: address, Port: 80}
			side.apply(&command.Register{Node: catalog.Node{Name: name}, SkipNodeUpdate: true, Instance: i})
		}
	}
	converge(t, muster, consul)
	for side, want := range map[*table]string{
		muster: "m  nowhere:80 pod-m:80; ~c no-address.invalid pod-c:80",
		consul: "c  nowhere:80 pod-c:80; ~m-muster no-address.invalid pod-m:80",
	} {
		if side.String() != want {
			t.Errorf("got %s, want %s", side, want)
		}
	}
	if names := NodeNames(HostsOf(consul.state.Snapshot()), HostsOf(muster.state.Snapshot())); len(names) > 0 {
		t.Errorf("a comparison asks for %q", names)
	}
}
