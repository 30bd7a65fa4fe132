package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/internal/btree"
)

// sessionNeed says that a session ends with a check. These rows let a failing check find its sessions without reading all
// others on the node. They derive from the sessions, so they have no descriptor.
type sessionNeed struct{ node, check, session string }

func newSessionNeeds() table[sessionNeed] {
	order := func(a, b *sessionNeed) int {
		return cmp.Or(catalog.CompareFold(a.node, b.node), strings.Compare(a.check, b.check), strings.Compare(a.session, b.session))
	}
	return table[sessionNeed]{layout: &layout[sessionNeed]{indexes: []index[sessionNeed]{{order: order}}}}
}

func needsOfCheck(node, id string) btree.Span[sessionNeed] {
	return func(need *sessionNeed) int {
		return cmp.Or(catalog.CompareFold(need.node, node), strings.Compare(need.check, id))
	}
}

// afterSessionWrite keeps the needs equal to those of the sessions.
func afterSessionWrite(t *tx, old, now *catalog.Session) {
	if old != nil {
		for _, id := range checksNeededBy(old) {
			t.sessionNeeds.remove(t.batch, &sessionNeed{node: old.Node, check: id, session: old.ID})
		}
	}
	if now != nil {
		t.addNeedsOf(now)
	}
}

func (t *tables) addNeedsOf(s *catalog.Session) {
	for _, id := range checksNeededBy(s) {
		t.sessionNeeds.put(t.batch, &sessionNeed{node: s.Node, check: id, session: s.ID})
	}
}

// deriveSessionNeeds fills the table after a restore.
func (t *tables) deriveSessionNeeds() {
	for s := range t.sessions.all() {
		t.addNeedsOf(s)
	}
}

// checksNeededBy returns the IDs of a session's checks in their order, without repetitions.
func checksNeededBy(s *catalog.Session) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Concat(s.NodeChecks, s.ServiceChecks), func(id string) bool {
		repeated := seen[id]
		seen[id] = true
		return repeated
	})
}
