package leader

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
	"muster/consensus/gossip"
)

// look returns the list as it is to be.
func (n *neighbours) look(was *catalog.Datacenters, members []gossip.Member, now time.Time) []catalog.Datacenter {
	seen := map[string]*sight{}
	for i := range members {
		m := &members[i]
		dc := catalog.Fold(m.Datacenter)
		if !m.Server || dc == catalog.Fold(n.home) || catalog.ValidServiceName(dc) != nil {
			continue
		}
		if seen[dc] == nil {
			seen[dc] = &sight{}
		}
		seen[dc].add(m)
	}
	var list []catalog.Datacenter
	distances := n.Distances()
	update := func(d catalog.Datacenter) {
		s := seen[d.Name]
		delete(seen, d.Name)
		if d.Servers = s.servers(d.Servers); len(d.Servers) == 0 || len(list) == catalog.MaxDatacenters {
			return
		}
		if d.Lineage == (catalog.Lineage{}) {
			d.Lineage = n.Held(d.Name)
		}
		d.RTT = steady(d.RTT, distances[d.Name])
		d.Lineage, d.Others = n.histories.of(&d, now)
		list = append(list, d)
	}
	if was != nil {
		for _, d := range was.Known { // they go before new ones when there are too many
			if d.Name != catalog.Fold(n.home) { // which a snapshot of another datacenter has
				update(d)
			}
		}
	}
	for dc := range seen {
		update(catalog.Datacenter{Name: dc})
	}
	slices.SortFunc(list, func(a, b catalog.Datacenter) int {
		return cmp.Or(boolCompare(a.RTT == 0, b.RTT == 0), cmp.Compare(a.RTT, b.RTT), cmp.Compare(a.Name, b.Name))
	})
	return list
}

// boolCompare orders false before true.
func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// steady returns the round trip to order by: the one before unless the new one differs by more than a quarter, and
// by more than half a millisecond. Else datacenters at about the same distance would change places all the time.
func steady(was, now time.Duration) time.Duration {
	if now == 0 || was != 0 && (now-was).Abs() <= max(was/4, 500*time.Microsecond) {
		return was
	}
	return now.Round(time.Microsecond)
}

// sight is what gossip has of the servers of a datacenter.
type sight struct {
	alive   bool     // one of them is
	present []string // names of those that have not left
	left    []string
}

func (s *sight) add(m *gossip.Member) {
	if m.Status == gossip.Left {
		s.left = append(s.left, m.Name)
		return
	}
	s.present = append(s.present, m.Name)
	s.alive = s.alive || m.Status == gossip.Alive && !m.Remembered
}

// servers returns which servers have not left, given those from before. While one is alive gossip knows. Else it may have
// forgotten some that failed: they count until they are said to have left.
func (s *sight) servers(was []string) []string {
	if s == nil {
		return was
	}
	all := slices.Clone(s.present)
	if !s.alive {
		for _, name := range was {
			if !slices.Contains(s.left, name) && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	slices.Sort(all)
	return all
}
