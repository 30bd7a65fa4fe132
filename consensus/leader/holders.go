package leader

import (
	"muster/catalog"
	"muster/consensus/gossip"
)

// Holders returns the member that each node ID belongs to, by folded ID. A renamed agent
// is a member under its former names, too, for days: the living one counts, and
// among those that are gone the one that started last.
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

// succeeds reports whether a member, and not another one with its ID, is what the agent is now.
func succeeds(m, other *gossip.Member) bool {
	if alive := m.Status == gossip.Alive; alive != (other.Status == gossip.Alive) {
		return alive
	}
	return m.Run > other.Run
}
