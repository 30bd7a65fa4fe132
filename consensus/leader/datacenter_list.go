package leader

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
	"muster/consensus/gossip"
)

// desired returns the list of datacenters that the catalog should have.
func (n *datacenterSync) desired(was *catalog.Datacenters, members []gossip.Member, now time.Time) []catalog.Datacenter {
	seen := map[string]*gossipView{}
	for i := range members {
		m := &members[i]
		dc := catalog.Fold(m.Datacenter)
		if !m.Server || dc == catalog.Fold(n.home) || catalog.ValidServiceName(dc) != nil {
			continue
		}
		if seen[dc] == nil {
			seen[dc] = &gossipView{}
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
		d.RTT = stableRTT(d.RTT, distances[d.Name])
		d.Lineage, d.Others = n.histories.resolve(&d, now)
		list = append(list, d)
	}
	if was != nil {
		for _, d := range was.Known { // known ones take precedence if there are too many
			if d.Name != catalog.Fold(n.home) { // a snapshot from another datacenter can list this one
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

// stableRTT returns the round-trip time to sort by. It keeps the old value unless the new one differs by more than a
// quarter and by more than 0.5 ms. Otherwise datacenters at a similar distance would keep swapping places.
func stableRTT(was, now time.Duration) time.Duration {
	if now == 0 || was != 0 && (now-was).Abs() <= max(was/4, 500*time.Microsecond) {
		return was
	}
	return now.Round(time.Microsecond)
}

// gossipView is what gossip knows about the servers of one datacenter.
type gossipView struct {
	alive   bool     // at least one is alive
	present []string // names of those that have not left
	left    []string
}

func (s *gossipView) add(m *gossip.Member) {
	if m.Status == gossip.Left {
		s.left = append(s.left, m.Name)
		return
	}
	s.present = append(s.present, m.Name)
	s.alive = s.alive || m.Status == gossip.Alive && !m.Remembered
}

// servers returns the servers that have not left, given the previous list. While one is alive, gossip is authoritative.
// Otherwise it may have forgotten failed servers, so these count until they are known to have left.
func (s *gossipView) servers(was []string) []string {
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
