package leader

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Greeting is a remote server's description of its catalog.
type Greeting = rpc.Greeting

// lineageDebounce is how long a change in a datacenter's lineages must last before it is accepted. After a restore its
// servers change one by one.
const lineageDebounce = 10 * time.Second

// pollRound is the result of asking all remote servers once.
type pollRound struct {
	greetings map[string]Greeting // by server name
	ended     time.Time           // lineageDebounce counts from this time
}

// lineages tells apart clusters that use the same datacenter name.
type lineages struct {
	pollRound                     // the last poll
	pending   map[string]choice   // by datacenter: choices that differ from the catalog
	lastHeard map[string]Greeting // by datacenter: the last greeting that had the lineage in the catalog
}

// choice is a decision that takes effect after lineageDebounce.
type choice struct {
	lineage catalog.Lineage
	others  []catalog.OtherServer
	since   time.Time
}

// greetAll polls all live servers of other datacenters concurrently, and returns their greetings by name.
func greetAll(ctx context.Context, home string, members []gossip.Member, greet func(ctx context.Context, dc, addr string) (Greeting, error)) map[string]Greeting {
	var mu sync.Mutex
	var polls sync.WaitGroup
	heard := map[string]Greeting{}
	for _, m := range members {
		if !m.Server || m.Status != gossip.Alive || !m.RPC.IsValid() || catalog.EqualFold(m.Datacenter, home) {
			continue
		}
		polls.Go(func() {
			g, err := greet(ctx, catalog.Fold(m.Datacenter), m.RPC.String())
			if err == nil && g.Lineage != (catalog.Lineage{}) { // otherwise it is silent or still loading
				mu.Lock()
				defer mu.Unlock()
				heard[m.Name] = g
			}
		})
	}
	polls.Wait()
	return heard
}

// resolve returns a datacenter's lineage, and its servers that have another one. Both change only when two
// polls agree that are at least lineageDebounce apart.
func (h *lineages) resolve(d *catalog.Datacenter) (catalog.Lineage, []catalog.OtherServer) {
	h.rememberIndex(d)

	c := h.choose(d)
	c.since = h.ended
	if was, known := h.pending[d.Name]; known && was.lineage == c.lineage && slices.Equal(was.others, c.others) {
		c.since = was.since
	}
	delete(h.pending, d.Name)
	same := c.lineage == d.Lineage && slices.Equal(c.others, d.Others)
	first := d.Lineage == catalog.Lineage{} && len(c.others) == 0
	if same || first || h.ended.Sub(c.since) >= lineageDebounce {
		return c.lineage, c.others
	}
	if h.pending == nil {
		h.pending = map[string]choice{}
	}
	h.pending[d.Name] = c
	return d.Lineage, d.Others
}

// choose picks one of the lineages that a datacenter's servers report. The current one stays while it has a leader. A
// lineage that was rejected before does not replace it merely because it is unreachable.
func (h *lineages) choose(d *catalog.Datacenter) choice {
	servers, led := map[catalog.Lineage]int{}, map[catalog.Lineage]bool{}
	for _, name := range d.Servers {
		if g, answered := h.greetings[name]; answered {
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
	for _, name := range d.Servers { // sorted
		g, answered := h.greetings[name]
		before := slices.IndexFunc(d.Others, func(o catalog.OtherServer) bool { return o.Name == name })
		wasRejected := before >= 0 || refused(g.Lineage)
		switch {
		case answered && !wasRejected && !led[c.lineage] && h.isRecovery(d, g):
			// A survivor waits for an election. If it were listed now, its lineage would be refused afterwards.
		case answered && g.Lineage != c.lineage:
			c.others = append(c.others, catalog.OtherServer{Name: name, Lineage: g.Lineage, Leader: g.Leader})
		case !answered && before >= 0 && d.Others[before].Lineage != c.lineage:
			c.others = append(c.others, d.Others[before])
		}
	}
	return c
}

// rememberIndex notes how far a datacenter has come in the lineage that the catalog records for it.
func (h *lineages) rememberIndex(d *catalog.Datacenter) {
	if h.lastHeard == nil {
		h.lastHeard = map[string]Greeting{}
	}

	for _, name := range d.Servers {
		if g, answered := h.greetings[name]; answered && g.Lineage == d.Lineage {
			h.lastHeard[d.Name] = g
		}
	}
}

// isRecovery reports whether a greeting comes from a server that has recovered the datacenter with peers.json. A greeting
// does not say where its lineage comes from, but a recovery shows in the jump of the index.
func (h *lineages) isRecovery(d *catalog.Datacenter, g Greeting) bool {
	last, known := h.lastHeard[d.Name]
	return known && last.Lineage == d.Lineage && consensus.RecoveredSince(last.Index, g.Index)
}
