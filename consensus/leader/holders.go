package leader

import (
	"muster/catalog"
	"muster/consensus/gossip"
)

// Holders returns the current member for each node ID, by folded ID. A renamed agent stays listed under its old names
// for days. The live member wins, and otherwise the one that started last.
func Holders(members []gossip.Member) map[string]*gossip.Member {
	by := map[string]*gossip.Member{}
	for i := range members {
		m, id := &members[i], catalog.Fold(members[i].ID)
		if old := by[id]; old == nil || succeeds(m, old) {
			by[id] = m
		}
	}
	return by
}

// succeeds reports whether m is more current than another member with the same ID.
func succeeds(m, other *gossip.Member) bool {
	if alive := m.Status == gossip.Alive; alive != (other.Status == gossip.Alive) {
		return alive
	}
	return m.Run > other.Run
}
