package state

import (
	"muster/catalog"
	"muster/catalog/internal/packed"
)

// entryMemo remembers what the current log entry has already read or done. One entry may write thousands of checks on a
// node with thousands of instances, and must not read all those instances again for each check.
//
// The memo only saves work. It is dropped after each entry and whenever writes are undone, and dropping it at any other
// time would change no result. The zero value is empty.
type entryMemo struct {
	done      map[memoStep]bool
	keptNoted map[string]bool // by folded node; see [tx.noteKeptOn]
	nodes     map[*nodeRow]*catalog.Node
	instances map[*instanceRow]*catalog.Instance

	earlierChecks map[RowRef]int // see [tx.hadCheckBeforeEntry]
	failures      map[string]int // by folded service; see [tx.countFailures]
	healthy       healthyCounts
}

// A memoStep is work on the instances of a node, or on one of them, that an entry needs only once. An instance that the
// entry writes afterwards gets the same treatment from its own write.
type memoStep struct {
	kind stepKind
	at   RowRef
}

type stepKind int

const (
	touchingServices stepKind = iota
	notingTagRules
	notingDNSViews
)

// firstTime reports whether the entry has yet to do a step, and records it as done. An empty ID stands for the whole node.
func (m *entryMemo) firstTime(kind stepKind, node, id string) bool {
	step := memoStep{kind: kind, at: placeOf(node, id)}
	if m.done[step] {
		return false
	}

	remember(&m.done, step, true)
	return true
}

// placeOf returns the key of an instance in a map, or with an empty ID that of a node.
func placeOf(node, id string) RowRef { return RowRef{Node: catalog.Fold(node), ServiceID: id} }

// remember stores a value in a map that may still be nil. Most entries need few of the memo's maps.
func remember[K comparable, V any](in *map[K]V, key K, value V) {
	if *in == nil {
		*in = map[K]V{}
	}
	(*in)[key] = value
}

// node replaces [tables.node] while commands apply. It unpacks each version of a node once, because a node's meta may be
// large and each of its instances needs the node. The result must not be modified.
func (t *tx) node(name string) *catalog.Node {
	row := t.nodes.packed.first(byID, nodeNamed(name))
	if row == nil {
		return nil
	}

	if t.memo.nodes[row] == nil {
		remember(&t.memo.nodes, row, packed.UnpackNode(row))
	}
	return t.memo.nodes[row]
}

// sharedInstance unpacks each version of an instance once, for code that runs for each of its checks. The result must not
// be modified.
func (t *tx) sharedInstance(row *instanceRow) *catalog.Instance {
	if t.memo.instances[row] == nil {
		remember(&t.memo.instances, row, packed.UnpackInstance(row))
	}
	return t.memo.instances[row]
}
