package btree

import (
	"iter"
	"strings"
)

// Map is an immutable sorted map. A write returns a new Map that shares most of its nodes. The zero value is empty.
// Two maps are == if neither was written since one was copied from the other.
type Map[V any] struct{ tree Tree[*entry[V]] }

type entry[V any] struct {
	key   string
	value V
}

func byKey[V any](a, b *entry[V]) int { return strings.Compare(a.key, b.key) }

// Len returns the number of keys.
func (m Map[V]) Len() int { return m.tree.Len() }

// Get returns the value of a key.
func (m Map[V]) Get(key string) (value V, ok bool) {
	if e := m.tree.First(func(e *entry[V]) int { return strings.Compare(e.key, key) }); e != nil {
		return e.value, true
	}
	return value, false
}

// With returns a map in which key has the value.
func (m Map[V]) With(key string, value V) Map[V] {
	m.tree.Set(noBatch, &entry[V]{key, value}, byKey)
	return m
}

// Without returns a map without the key.
func (m Map[V]) Without(key string) Map[V] {
	if _, ok := m.Get(key); ok {
		m.tree.Remove(noBatch, &entry[V]{key: key}, byKey)
	}
	return m
}

// Prefix yields the keys that start with prefix and their values, in key order.
func (m Map[V]) Prefix(prefix string) iter.Seq2[string, V] {
	span := func(e *entry[V]) int { return strings.Compare(e.key[:min(len(e.key), len(prefix))], prefix) }
	return func(yield func(string, V) bool) {
		m.tree.Walk(span, func(e *entry[V]) bool { return yield(e.key, e.value) })
	}
}

// Values yields all values in key order.
func (m Map[V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.tree.Walk(nil, func(e *entry[V]) bool { return yield(e.value) })
	}
}

// Diff calls removed with the values that only earlier has, and added with those that only m has, in no particular
// order. A key that was written again appears in both. Diff skips shared nodes, so one write costs O(log n).
func (m Map[V]) Diff(earlier Map[V], removed, added func(V)) {
	// A node's count is +1 if only m has it, and -1 if only earlier has it. Shared nodes have the same height in both
	// trees, so the walk goes down by height.
	nodes, rows := map[*node[*entry[V]]]int{}, map[*entry[V]]int{}
	for height := max(m.tree.height(), earlier.tree.height()); height > 0; height-- {
		if height == m.tree.height() {
			nodes[m.tree.root]++
		}
		if height == earlier.tree.height() {
			nodes[earlier.tree.root]--
		}
		below := map[*node[*entry[V]]]int{}
		for n, count := range nodes {
			if count == 0 {
				continue
			}
			for _, e := range n.rows {
				rows[e] += count
			}
			for _, child := range n.children {
				below[child] += count
			}
		}
		nodes = below
	}
	for e, count := range rows {
		if count < 0 {
			removed(e.value)
		} else if count > 0 {
			added(e.value)
		}
	}
}

func (t *Tree[R]) height() int {
	if t.root == nil {
		return 0
	}
	height := 1
	for n := t.root; n.children != nil; n = n.children[0] {
		height++
	}
	return height
}

// MapBuilder builds a Map much faster than repeated calls of With. The zero value is ready to use.
type MapBuilder[V any] struct{ entries []*entry[V] }

// Add sets a key. The last value of a key wins.
func (b *MapBuilder[V]) Add(key string, value V) {
	b.entries = append(b.entries, &entry[V]{key, value})
}

// Map returns the map of all added keys. The builder must not be used afterwards.
func (b *MapBuilder[V]) Map() Map[V] { return Map[V]{Build(noBatch, SortUnique(b.entries, byKey))} }
