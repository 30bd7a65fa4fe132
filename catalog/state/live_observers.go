package state

import (
	"strconv"

	"muster/catalog"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
)

// liveObserver names a node whose agent is alive and accepts checks of other nodes. Each observation needs the number of
// those nodes, and must not read all nodes for it. The rows derive from nodes and checks, so they have no descriptor.
type liveObserver struct{ node string }

func newLiveObservers() table[liveObserver] {
	order := func(a, b *liveObserver) int { return catalog.CompareFold(a.node, b.node) }
	return table[liveObserver]{layout: &layout[liveObserver]{indexes: []index[liveObserver]{{order: order}}}}
}

func liveObserverNamed(node string) btree.Span[liveObserver] {
	return func(o *liveObserver) int { return catalog.CompareFold(o.node, node) }
}

// acceptsChecks is [catalog.Node.Observes] for a packed row.
func acceptsChecks(n *nodeRow) bool {
	limit, err := strconv.Atoi(n.Key(packed.NodeObserves))
	return err == nil && limit > 0
}

// observes reports whether a node's agent is alive and accepts checks of other nodes.
func (t *tables) observes(node string) bool {
	return t.liveObservers.first(byID, liveObserverNamed(node)) != nil
}

// updateLiveObserver adds or removes a node, after its row or its serfHealth check was written.
func (t *tables) updateLiveObserver(node string) {
	row := t.nodes.packed.first(byID, nodeNamed(node))
	isLive := row != nil && acceptsChecks(row) && t.alive(node)

	switch wasLive := t.observes(node); {
	case isLive && !wasLive:
		t.liveObservers.put(t.batch, &liveObserver{node: row.Key(packed.NodeName)})
	case wasLive && !isLive:
		t.liveObservers.remove(t.batch, &liveObserver{node: node})
	}
}

// deriveLiveObservers fills the table after a restore.
func (t *tables) deriveLiveObservers() {
	for row := range t.nodes.packed.all() {
		t.updateLiveObserver(row.Key(packed.NodeName))
	}
}
