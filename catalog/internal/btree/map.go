package btree

import (
	"iter"
	"unsafe"
)

// Map is an immutable sorted map. A write returns a new Map that shares most of its nodes. The zero value is empty.
// Two maps are == if neither was written since one was copied from the other.
//
// Most packages can reach a Map, and each of them compiles its methods again for each V. So the methods only add the
// type of the values, and a [keySet] does the work.
type Map[V any] struct{ keys keySet }

// entry is a key with its value. The key comes first, so its address is also the entry's.
type entry[V any] struct {
	key   string
	value V
}

// newEntry allocates an entry, and returns its key.
func newEntry[V any](key string, value V) *string {
	e := &entry[V]{key, value}
	return &e.key
}

// valueOf returns the value of a key from [newEntry]. A value of type any would need no conversion, but would make
// each entry a third larger.
func valueOf[V any](key *string) V { return (*entry[V])(unsafe.Pointer(key)).value }

// Len returns the number of keys.
func (m Map[V]) Len() int { return m.keys.size }

// Get returns the value of a key.
func (m Map[V]) Get(key string) (value V, ok bool) {
	if found := m.keys.find(key); found != nil {
		return valueOf[V](found), true
	}
	return value, false
}

// With returns a map in which key has the value.
func (m Map[V]) With(key string, value V) Map[V] { return Map[V]{m.keys.with(newEntry(key, value))} }

// Without returns a map without the key.
func (m Map[V]) Without(key string) Map[V] { return Map[V]{m.keys.without(key)} }

// Values yields all values in key order.
func (m Map[V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.keys.walk("", func(key *string) bool { return yield(valueOf[V](key)) })
	}
}

// Prefix yields the keys that start with prefix and their values, in key order.
func Prefix[V any](m Map[V], prefix string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		m.keys.walk(prefix, func(key *string) bool { return yield(*key, valueOf[V](key)) })
	}
}

// Diff calls removed with the values that only was has, and added with those that only now has, in no particular
// order. A key that was written again appears in both. Diff skips shared nodes, so one write costs O(log n).
func Diff[V any](was, now Map[V], removed, added func(V)) {
	now.keys.diff(was.keys,
		func(key *string) { removed(valueOf[V](key)) },
		func(key *string) { added(valueOf[V](key)) })
}

// MapBuilder builds a Map much faster than repeated calls of With. The zero value is ready to use.
type MapBuilder[V any] struct{ keys []*string }

// Add sets a key. The last value of a key wins.
func (b *MapBuilder[V]) Add(key string, value V) { b.keys = append(b.keys, newEntry(key, value)) }

// Map returns the map of all added keys. The builder must not be used afterwards.
func (b *MapBuilder[V]) Map() Map[V] { return Map[V]{buildKeySet(b.keys)} }
