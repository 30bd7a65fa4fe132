package btree

import (
	"strings"
	"unsafe"
)

// keySet is an immutable sorted set of pointers to keys. It is a [Tree] whose fields and method signatures name no
// generic type, so a package that reaches a keySet does not compile the tree again.
type keySet struct {
	root unsafe.Pointer // a *node[*string]
	size int
}

func treeOf(s keySet) Tree[*string] { return Tree[*string]{(*node[*string])(s.root), s.size} }

func keySetOf(t Tree[*string]) keySet { return keySet{unsafe.Pointer(t.root), t.size} }

func byKey(a, b *string) int { return strings.Compare(*a, *b) }

// buildKeySet returns a set with the last of each group of equal keys. It modifies the slice.
func buildKeySet(keys []*string) keySet { return keySetOf(Build(noBatch, SortUnique(keys, byKey))) }

// find returns the set's pointer to a key, or nil.
func (s keySet) find(key string) *string {
	tree := treeOf(s)
	return tree.First(func(other *string) int { return strings.Compare(*other, key) })
}

// with returns a set that has key instead of any equal one.
func (s keySet) with(key *string) keySet {
	tree := treeOf(s)
	tree.Set(noBatch, key, byKey)
	return keySetOf(tree)
}

// without returns a set without the key. That is s itself if it lacks the key.
func (s keySet) without(key string) keySet {
	found := s.find(key)
	if found == nil {
		return s
	}

	tree := treeOf(s)
	tree.Remove(noBatch, found, byKey)
	return keySetOf(tree)
}

// walk yields the keys that start with prefix in order, until yield returns false.
func (s keySet) walk(prefix string, yield func(*string) bool) {
	var span Span[string]
	if prefix != "" {
		span = func(key *string) int {
			start := (*key)[:min(len(*key), len(prefix))]
			return strings.Compare(start, prefix)
		}
	}

	tree := treeOf(s)
	tree.Walk(span, yield)
}

// diff calls removed with the pointers that only earlier has, and added with those that only s has.
func (s keySet) diff(earlier keySet, removed, added func(*string)) {
	// A node's count is +1 if only s has it, and -1 if only earlier has it. Shared nodes have the same height in both
	// trees, so the walk goes down by height.
	nodes := map[*node[*string]]int{}
	keys := map[*string]int{}
	for height := max(s.height(), earlier.height()); height > 0; height-- {
		if height == s.height() {
			nodes[treeOf(s).root]++
		}
		if height == earlier.height() {
			nodes[treeOf(earlier).root]--
		}

		below := map[*node[*string]]int{}
		for n, count := range nodes {
			if count == 0 {
				continue
			}
			for _, key := range n.rows {
				keys[key] += count
			}
			for _, child := range n.children {
				below[child] += count
			}
		}
		nodes = below
	}

	for key, count := range keys {
		if count < 0 {
			removed(key)
		} else if count > 0 {
			added(key)
		}
	}
}

func (s keySet) height() int {
	root := treeOf(s).root
	if root == nil {
		return 0
	}

	height := 1
	for n := root; n.children != nil; n = n.children[0] {
		height++
	}
	return height
}
