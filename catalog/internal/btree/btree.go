// Package btree is a persistent B-tree of row pointers.
//
// It stores no keys: callers compare rows directly, which saves memory. Each write names a batch. A batch modifies only
// the nodes that it created and copies all others, so earlier copies of a tree never change. A batch number must not be
// used again once its tree is shared.
package btree

import "slices"

// Tree is an ordered set of row pointers. Copying a Tree makes a snapshot. The zero value is empty.
type Tree[T any] struct {
	root *node[T]
	size int // number of rows
}

// node holds rows in order. An inner node has one more child than rows.
type node[T any] struct {
	batch    uint64 // the only batch that may modify the node
	rows     []*T
	children []*node[T] // nil in a leaf
}

const (
	maxNodeRows = 32
	minNodeRows = maxNodeRows / 3 // except in the root
)

// noBatch is the batch of a single write. It owns no node, so it copies every node that it modifies.
const noBatch = 0

// Order is a total order of rows. It returns a negative number, 0 or a positive number, like cmp.Compare.
type Order[T any] func(a, b *T) int

// Span selects a contiguous range. It returns a negative number for rows before the range, 0 inside it, and a positive
// number after it. A nil Span selects all rows.
type Span[T any] func(row *T) int

// Len returns the number of rows.
func (t *Tree[T]) Len() int { return t.size }

// seek returns the position of the first row that is not before s.
func (n *node[T]) seek(s Span[T]) int {
	low, high := 0, len(n.rows)
	for low < high {
		if mid := int(uint(low+high) / 2); s(n.rows[mid]) < 0 {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// find returns the position of row, or where to insert it.
func (n *node[T]) find(row *T, by Order[T]) (int, bool) {
	low, high := 0, len(n.rows)
	for low < high {
		mid := int(uint(low+high) / 2)
		switch c := by(n.rows[mid], row); {
		case c == 0:
			return mid, true
		case c < 0:
			low = mid + 1
		default:
			high = mid
		}
	}
	return low, false
}

// First returns the first row of a span, or nil.
func (t *Tree[T]) First(s Span[T]) *T {
	var found *T
	for n := t.root; n != nil; {
		i := 0
		if s != nil {
			i = n.seek(s)
		}
		if i < len(n.rows) && (s == nil || s(n.rows[i]) == 0) {
			found = n.rows[i]
		}
		if n.children == nil {
			break
		}
		n = n.children[i]
	}
	return found
}

// Walk yields the rows of a span in order, until yield returns false.
func (t *Tree[T]) Walk(s Span[T], yield func(*T) bool) {
	if t.root != nil {
		t.root.walk(s, s == nil, yield)
	}
}

// walk reports whether to continue after n. inside means that no row of n is before the span.
func (n *node[T]) walk(s Span[T], inside bool, yield func(*T) bool) bool {
	i := 0
	if !inside {
		i = n.seek(s)
	}
	for ; ; i++ {
		if n.children != nil && !n.children[i].walk(s, inside, yield) {
			return false
		}
		if i == len(n.rows) {
			return true
		}
		if s != nil && s(n.rows[i]) > 0 || !yield(n.rows[i]) {
			return false
		}
		inside = true
	}
}

// Set inserts a row and returns the row that it replaced, or nil.
func (t *Tree[T]) Set(batch uint64, row *T, by Order[T]) *T {
	if t.root == nil {
		t.root = &node[T]{batch: batch}
	}
	t.root = t.root.writable(batch)
	old := t.root.set(row, by)
	if old == nil {
		t.size++
	}
	if len(t.root.rows) > maxNodeRows {
		row, right := t.root.split()
		t.root = &node[T]{batch: batch, rows: []*T{row}, children: []*node[T]{t.root, right}}
	}
	return old
}

// writable returns n, or a copy if another batch created n.
func (n *node[T]) writable(batch uint64) *node[T] {
	if n.batch == batch && batch != noBatch {
		return n
	}
	c := &node[T]{batch: batch, rows: append(make([]*T, 0, len(n.rows)+1), n.rows...)}
	if n.children != nil {
		c.children = append(make([]*node[T], 0, len(n.children)+1), n.children...)
	}
	return c
}

// child returns a writable child of the writable node n.
func (n *node[T]) child(i int) *node[T] {
	n.children[i] = n.children[i].writable(n.batch)
	return n.children[i]
}

func (n *node[T]) set(row *T, by Order[T]) *T {
	i, found := n.find(row, by)
	switch {
	case found:
		old := n.rows[i]
		n.rows[i] = row
		return old
	case n.children == nil:
		n.rows = slices.Insert(n.rows, i, row)
		return nil
	}
	old := n.child(i).set(row, by)
	n.splitChild(i)
	return old
}

// splitChild splits a child that has grown too large.
func (n *node[T]) splitChild(i int) {
	if len(n.children[i].rows) > maxNodeRows {
		row, right := n.children[i].split()
		n.rows = slices.Insert(n.rows, i, row)
		n.children = slices.Insert(n.children, i+1, right)
	}
}

// split keeps the first half of n. It returns the middle row and a node with the second half.
func (n *node[T]) split() (*T, *node[T]) {
	at := len(n.rows) / 2
	row, right := n.rows[at], &node[T]{batch: n.batch, rows: slices.Clone(n.rows[at+1:])}
	n.rows = slices.Delete(n.rows, at, len(n.rows))
	if n.children != nil {
		right.children = slices.Clone(n.children[at+1:])
		n.children = slices.Delete(n.children, at+1, len(n.children))
	}
	return row, right
}

// Remove deletes the row that equals row in the order, and returns it, or nil.
func (t *Tree[T]) Remove(batch uint64, row *T, by Order[T]) *T {
	if t.root == nil {
		return nil
	}
	t.root = t.root.writable(batch)
	old := t.root.remove(row, by)
	if old != nil {
		t.size--
	}
	if len(t.root.rows) == 0 {
		if t.root.children != nil {
			t.root = t.root.children[0]
		} else {
			t.root = nil
		}
	}
	return old
}

func (n *node[T]) remove(row *T, by Order[T]) *T {
	i, found := n.find(row, by)
	if n.children == nil {
		if !found {
			return nil
		}
		old := n.rows[i]
		n.rows = slices.Delete(n.rows, i, i+1)
		return old
	}
	var old *T
	if found {
		old, n.rows[i] = n.rows[i], n.child(i).takeLast()
	} else {
		old = n.child(i).remove(row, by)
	}
	n.rebalance(i)
	return old
}

// takeLast removes and returns the last row of n's subtree.
func (n *node[T]) takeLast() *T {
	if n.children == nil {
		last := len(n.rows) - 1
		row := n.rows[last]
		n.rows = slices.Delete(n.rows, last, last+1)
		return row
	}
	last := len(n.children) - 1
	row := n.child(last).takeLast()
	n.rebalance(last)
	return row
}

// rebalance merges a child that has become too small with its sibling, and splits the result if it is too large.
func (n *node[T]) rebalance(i int) {
	if len(n.children[i].rows) >= minNodeRows {
		return
	}
	i = max(i-1, 0)
	left, right := n.child(i), n.children[i+1]
	left.rows = append(append(left.rows, n.rows[i]), right.rows...)
	left.children = append(left.children, right.children...)
	n.rows = slices.Delete(n.rows, i, i+1)
	n.children = slices.Delete(n.children, i+1, i+2)
	n.splitChild(i)
}

// builtNodeRows is how full Build makes its nodes. The free space lets most later inserts avoid a split.
const builtNodeRows = maxNodeRows * 7 / 8

// Build returns a tree of sorted, distinct rows. It makes no comparisons and is much faster than repeated Set calls.
func Build[T any](batch uint64, rows []*T) Tree[T] {
	if len(rows) == 0 {
		return Tree[T]{}
	}
	capacity := builtNodeRows // capacity of a tree of this height
	for capacity < len(rows) {
		capacity = (capacity+1)*(builtNodeRows+1) - 1
	}
	return Tree[T]{root: buildNode(batch, rows, capacity), size: len(rows)}
}

// buildNode returns a subtree with the fewest children that fit the rows. All children have the same size, so each is
// at least half full. A leaf's capacity is builtNodeRows.
func buildNode[T any](batch uint64, rows []*T, capacity int) *node[T] {
	n := &node[T]{batch: batch}
	if capacity == builtNodeRows {
		n.rows = append(make([]*T, 0, len(rows)), rows...)
		return n
	}
	below := (capacity - builtNodeRows) / (builtNodeRows + 1) // capacity of a child
	children := len(rows)/(below+1) + 1
	n.rows, n.children = make([]*T, 0, children-1), make([]*node[T], 0, children)
	for left := children; left > 0; left-- {
		size := (len(rows) - (left - 1)) / left // without the rows that separate the children
		n.children = append(n.children, buildNode(batch, rows[:size], below))
		if left > 1 {
			n.rows = append(n.rows, rows[size])
			rows = rows[size+1:]
		}
	}
	return n
}

// SortUnique sorts rows and keeps the last of any duplicates. Persist writes rows sorted, so only a forged file needs
// the sort.
func SortUnique[T any](rows []*T, by Order[T]) []*T {
	for i := range len(rows) - 1 {
		if by(rows[i], rows[i+1]) >= 0 {
			slices.SortStableFunc(rows, by)
			break
		}
	}
	kept := rows[:0]
	for i, row := range rows {
		if i+1 == len(rows) || by(row, rows[i+1]) != 0 {
			kept = append(kept, row)
		}
	}
	return kept
}
