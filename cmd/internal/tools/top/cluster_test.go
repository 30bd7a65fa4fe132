package top

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/contrib/testkit/testsize"
)

// randomCatalog is a catalog that changes at random. It offers both full reads and a stream of changes.
type randomCatalog struct {
	rng   *rand.Rand
	index uint64
	nodes map[string]*api.NodeInfo
}

func (w *randomCatalog) all() []api.NodeInfo {
	var out []api.NodeInfo
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		n := *w.nodes[name]
		n.Services, n.Checks = slices.Clone(n.Services), slices.Clone(n.Checks)
		out = append(out, n)
	}
	return out
}

// step makes one random change and returns it as the stream would.
func (w *randomCatalog) step() *api.CatalogChange {
	w.index++
	c := &api.CatalogChange{Index: w.index}
	name := fmt.Sprintf("N%d", w.rng.IntN(4))
	n := w.nodes[name]
	if n == nil {
		n = &api.NodeInfo{Node: name, CreateIndex: w.index}
		w.nodes[name] = n
		c.Nodes = append(c.Nodes, &api.Node{Node: name, CreateIndex: w.index})
	}
	id := fmt.Sprintf("i%d", w.rng.IntN(3))
	at := slices.IndexFunc(n.Services, func(s *api.NodeService) bool { return s.ID == id })
	folded := fold(name)
	switch what := w.rng.IntN(12); {
	case what == 0:
		delete(w.nodes, name)
		c.Nodes, c.Gone = nil, append(c.Gone, api.GoneRow{Node: folded})
	case what == 1 && at >= 0:
		n.Services = slices.Delete(n.Services, at, at+1)
		n.Checks = slices.DeleteFunc(n.Checks, func(k *api.HealthCheck) bool { return k.ServiceID == id })
		c.Gone = append(c.Gone, api.GoneRow{Node: folded, ServiceID: id})
	case what == 2 && len(n.Checks) > 0:
		k := w.rng.IntN(len(n.Checks))
		c.Gone = append(c.Gone, api.GoneRow{Node: folded, CheckID: n.Checks[k].CheckID})
		n.Checks = slices.Delete(n.Checks, k, k+1)
	case what == 10: // the node is deleted and created again in one change
		w.nodes[name] = &api.NodeInfo{Node: name, CreateIndex: w.index}
		c.Nodes = []*api.Node{{Node: name, CreateIndex: w.index}}
	case what <= 4 || at < 0 || what == 11:
		row := &api.NodeService{ID: id, Service: []string{"api", "API", "db"}[w.rng.IntN(3)], CreateIndex: w.index, ModifyIndex: w.index}
		switch {
		case at < 0:
			n.Services = append(n.Services, row)
		case what == 11: // the instance is created again, without its checks
			n.Checks = slices.DeleteFunc(n.Checks, func(k *api.HealthCheck) bool { return k.ServiceID == id })
			n.Services[at] = row
		default:
			row.CreateIndex = n.Services[at].CreateIndex
			n.Services[at] = row
		}
		c.Services = append(c.Services, api.StreamedService{Node: name, NodeService: row})
	default:
		row := &api.HealthCheck{
			Node: name, CheckID: fmt.Sprintf("c%d", w.rng.IntN(4)), ModifyIndex: w.index,
			Status: []string{"passing", "warning", "critical"}[w.rng.IntN(3)], ServiceID: []string{"", id}[w.rng.IntN(2)],
		}
		n.Checks = slices.DeleteFunc(n.Checks, func(k *api.HealthCheck) bool { return k.CheckID == row.CheckID })
		n.Checks = append(n.Checks, row)
		c.Checks = append(c.Checks, row)
	}
	return c
}

// dump returns a cluster as text, for comparison.
func dump(c *cluster) string {
	var out []string
	for _, s := range c.services {
		out = append(out, fmt.Sprintf("%s %v", s.key(), s.count))
		for i := range s.instances {
			out = append(out, fmt.Sprintf("%s %q %v %d", s.key(), i.key(), i.level, len(i.sorted())))
		}
	}
	for _, n := range c.nodes {
		out = append(out, fmt.Sprintf("%s %v %d %d", fold(n.name), n.level, len(n.checks), len(n.own)))
	}
	slices.Sort(out)
	return fmt.Sprint(c.count, out)
}

// Applying the stream of changes gives the same cluster as a full read.
func TestStreamMatchesFullRead(t *testing.T) {
	for seed := range testsize.Pick[uint64](5, 15, 50) {
		w := &randomCatalog{rng: rand.New(rand.NewPCG(seed, 1)), nodes: map[string]*api.NodeInfo{}}
		c := loadCluster(nil, nil, time.Time{}, nil)
		for i := range 300 {
			c.apply(w.step(), time.Time{})
			whole := loadCluster(w.all(), nil, time.Time{}, nil)
			if dump(c) != dump(whole) {
				t.Fatalf("seed %d, step %d:\nfollowed %s\nread     %s", seed, i, dump(c), dump(whole))
			}
		}
	}
}

// After a full read, unchanged services keep their change time. Changed ones get the current time and cause events.
func TestFullReadKeepsChangeTimes(t *testing.T) {
	w := &randomCatalog{rng: rand.New(rand.NewPCG(7, 7)), nodes: map[string]*api.NodeInfo{}}
	c := loadCluster(nil, nil, time.Time{}, nil)
	for range 60 {
		c.apply(w.step(), time.Unix(1, 0))
	}
	silent := 0
	again := loadCluster(w.all(), c, time.Unix(2, 0), func(event) { silent++ })
	for _, s := range again.services {
		if !s.at.Equal(c.services[s.key()].at) {
			t.Errorf("%s changed at %v", s.name, s.at)
		}
	}
	if silent != 0 {
		t.Errorf("%d events without a change", silent)
	}
	for range 60 {
		w.step()
	}
	events := 0
	later := loadCluster(w.all(), again, time.Unix(3, 0), func(event) { events++ })
	for _, s := range later.services {
		before := again.services[s.key()]
		same := before != nil && before.count == s.count && len(before.instances) == len(s.instances)
		if !same && !s.at.Equal(time.Unix(3, 0)) {
			t.Errorf("%s changed at %v", s.name, s.at)
		}
	}
	if events == 0 {
		t.Error("no events")
	}
}
