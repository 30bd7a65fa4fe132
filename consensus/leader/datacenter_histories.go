package leader

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Greeting is what a server of another datacenter says of its catalog.
type Greeting = rpc.Greeting

// settleTime is how long servers of a datacenter must have told different histories before one of them is chosen. After a
// restore they change one after the other.
const settleTime = 10 * time.Second

// histories tells apart clusters that use the name of one datacenter.
type histories struct {
	heard   map[string]Greeting // by name of the server, of those that answered last time
	pending map[string]choice   // by datacenter: what differs from the catalog
}

// choice is a decision that has to last before it counts.
type choice struct {
	lineage catalog.Lineage
	others  []catalog.OtherServer
	since   time.Time
}

// greetAll asks all servers of other datacenters that are alive, at the same time, and returns what they say, by name.
func greetAll(ctx context.Context, home string, members []gossip.Member, greet func(ctx context.Context, dc, addr string) (Greeting, error)) map[string]Greeting {
	var mu sync.Mutex
	var asking sync.WaitGroup
	heard := map[string]Greeting{}
	for _, m := range members {
		if !m.Server || m.Status != gossip.Alive || !m.RPC.IsValid() || catalog.EqualFold(m.Datacenter, home) {
			continue
		}
		asking.Go(func() {
			g, err := greet(ctx, catalog.Fold(m.Datacenter), m.RPC.String())
			if err == nil && g.Lineage != (catalog.Lineage{}) { // else it is silent or still being loaded
				mu.Lock()
				defer mu.Unlock()
				heard[m.Name] = g
			}
		})
	}
	asking.Wait()
	return heard
}

// of returns whose history a datacenter has, and the servers with others. Both stay as they are until something
// else has been so for a while.
func (h *histories) of(d *catalog.Datacenter, now time.Time) (catalog.Lineage, []catalog.OtherServer) {
	c := h.choose(d)
	c.since = now
	if was, known := h.pending[d.Name]; known && was.lineage == c.lineage && slices.Equal(was.others, c.others) {
		c.since = was.since
	}
	delete(h.pending, d.Name)
	same := c.lineage == d.Lineage && slices.Equal(c.others, d.Others)
	first := d.Lineage == catalog.Lineage{} && len(c.others) == 0
	if same || first || now.Sub(c.since) >= settleTime {
		return c.lineage, c.others
	}
	if h.pending == nil {
		h.pending = map[string]choice{}
	}
	h.pending[d.Name] = c
	return d.Lineage, d.Others
}

// choose decides between the histories that the servers of a datacenter tell. The present one stays while a leader has it.
// One that was refused before does not take its place when the present one is merely out of reach.
func (h *histories) choose(d *catalog.Datacenter) choice {
	servers, led := map[catalog.Lineage]int{}, map[catalog.Lineage]bool{}
	for _, name := range d.Servers {
		if g, answered := h.heard[name]; answered {
			servers[g.Lineage]++
			led[g.Lineage] = led[g.Lineage] || g.Leader != ""
		}
	}
	refused := func(l catalog.Lineage) bool {
		return len(d.Others) < len(d.Servers) && slices.ContainsFunc(d.Others, func(o catalog.OtherServer) bool { return o.Lineage == l })
	}
	c := choice{lineage: d.Lineage}
	if !led[d.Lineage] {
		candidates := slices.DeleteFunc(slices.Collect(maps.Keys(led)), func(l catalog.Lineage) bool { return !led[l] || refused(l) })
		if len(candidates) > 0 {
			c.lineage = slices.MaxFunc(candidates, func(a, b catalog.Lineage) int {
				return cmp.Or(servers[a]-servers[b], cmp.Compare(b.String(), a.String()))
			})
		}
	}
	if c.lineage == (catalog.Lineage{}) {
		return c
	}
	for _, name := range d.Servers { // they are sorted
		g, answered := h.heard[name]
		before := slices.IndexFunc(d.Others, func(o catalog.OtherServer) bool { return o.Name == name })
		switch {
		case answered && g.Lineage != c.lineage:
			c.others = append(c.others, catalog.OtherServer{Name: name, Lineage: g.Lineage, Leader: g.Leader})
		case !answered && before >= 0 && d.Others[before].Lineage != c.lineage:
			c.others = append(c.others, d.Others[before])
		}
	}
	return c
}
