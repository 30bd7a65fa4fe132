// Package btree is a persistent B-tree of row pointers.
//
// It stores no keys: callers compare rows directly, which saves memory. Each write names a batch. A batch modifies only
// the nodes that it created and copies all others, so earlier copies of a tree never change. A batch number must not be
// used again once its tree is shared.
package btree

import "slices"

// Tree is an ordered set of row pointers. Copying a Tree makes a snapshot. The zero value is empty.
//
// R is the pointer type, so that all trees share their machine code. Go compiles a generic type again in each package
// that imports it, and once for each struct type, but only once for all pointer types.
type Tree[R any] struct {
	root *node[R]
	size int // number of rows
}

// node holds rows in order. An inner node has one more child than rows.
type node[R any] struct {
	batch    uint64 // the only batch that may modify the node
	rows     []R
	children []*node[R] // nil in a leaf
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
func (t *Tree[R]) Len() int { return t.size }

// seek returns the position of the first row that is not before s.
func (n *node[R]) seek(s func(R) int) int {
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
func (n *node[R]) find(row R, by func(a, b R) int) (int, bool) {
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
func (t *Tree[R]) First(s func(R) int) R {
	var found R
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
func (t *Tree[R]) Walk(s func(R) int, yield func(R) bool) {
	if t.root != nil {
		t.root.walk(s, s == nil, yield)
	}
}

// walk reports whether to continue after n. inside means that no row of n is before the span.
func (n *node[R]) walk(s func(R) int, inside bool, yield func(R) bool) bool {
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
func (t *Tree[R]) Set(batch uint64, row R, by func(a, b R) int) R {
	if t.root == nil {
		t.root = &node[R]{batch: batch}
	}
	t.root = t.root.writable(batch)
	old, found := t.root.set(row, by)
	if !found {
		t.size++
	}
	if len(t.root.rows) > maxNodeRows {
		row, right := t.root.split()
		t.root = &node[R]{batch: batch, rows: []R{row}, children: []*node[R]{t.root, right}}
	}
	return old
}

// writable returns n, or a copy if another batch created n.
func (n *node[R]) writable(batch uint64) *node[R] {
	if n.batch == batch && batch != noBatch {
		return n
	}
	c := &node[R]{batch: batch, rows: append(make([]R, 0, len(n.rows)+1), n.rows...)}
	if n.children != nil {
		c.children = append(make([]*node[R], 0, len(n.children)+1), n.children...)
	}
	return c
}

// child returns a writable child of the writable node n.
func (n *node[R]) child(i int) *node[R] {
	n.children[i] = n.children[i].writable(n.batch)
	return n.children[i]
}

func (n *node[R]) set(row R, by func(a, b R) int) (old R, found bool) {
	i, found := n.find(row, by)
	switch {
	case found:
		old, n.rows[i] = n.rows[i], row
	case n.children == nil:
		n.rows = slices.Insert(n.rows, i, row)
	default:
		old, found = n.child(i).set(row, by)
		n.splitChild(i)
	}
	return old, found
}

// splitChild splits a child that has grown too large.
func (n *node[R]) splitChild(i int) {
	if len(n.children[i].rows) > maxNodeRows {
		row, right := n.children[i].split()
		n.rows = slices.Insert(n.rows, i, row)
		n.children = slices.Insert(n.children, i+1, right)
	}
}

// split keeps the first half of n. It returns the middle row and a node with the second half.
func (n *node[R]) split() (R, *node[R]) {
	at := len(n.rows) / 2
	row, right := n.rows[at], &node[R]{batch: n.batch, rows: slices.Clone(n.rows[at+1:])}
	n.rows = slices.Delete(n.rows, at, len(n.rows))
	if n.children != nil {
		right.children = slices.Clone(n.children[at+1:])
		n.children = slices.Delete(n.children, at+1, len(n.children))
	}
	return row, right
}

// Remove deletes the row that equals row in the order, and returns it, or nil.
func (t *Tree[R]) Remove(batch uint64, row R, by func(a, b R) int) (old R) {
	if t.root == nil {
		return old
	}
	t.root = t.root.writable(batch)
	old, found := t.root.remove(row, by)
	if found {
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

func (n *node[R]) remove(row R, by func(a, b R) int) (old R, found bool) {
	i, found := n.find(row, by)
	if n.children == nil {
		if found {
			old = n.rows[i]
			n.rows = slices.Delete(n.rows, i, i+1)
		}
		return old, found
	}
	if found {
		old, n.rows[i] = n.rows[i], n.child(i).takeLast()
	} else {
		old, found = n.child(i).remove(row, by)
	}
	n.rebalance(i)
	return old, found
}

// takeLast removes and returns the last row of n's subtree.
func (n *node[R]) takeLast() R {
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
func (n *node[R]) rebalance(i int) {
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
func Build[R any](batch uint64, rows []R) Tree[R] {
	if len(rows) == 0 {
		return Tree[R]{}
	}
	capacity := builtNodeRows // capacity of a tree of this height
	for capacity < len(rows) {
		capacity = (capacity+1)*(builtNodeRows+1) - 1
	}
	return Tree[R]{root: buildNode(batch, rows, capacity), size: len(rows)}
}

// buildNode returns a subtree with the fewest children that fit the rows. All children have the same size, so each is
// at least half full. A leaf's capacity is builtNodeRows.
func buildNode[R any](batch uint64, rows []R, capacity int) *node[R] {
	n := &node[R]{batch: batch}
	if capacity == builtNodeRows {
		n.rows = append(make([]R, 0, len(rows)), rows...)
		return n
	}
	below := (capacity - builtNodeRows) / (builtNodeRows + 1) // capacity of a child
	children := len(rows)/(below+1) + 1
	n.rows, n.children = make([]R, 0, children-1), make([]*node[R], 0, children)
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
func SortUnique[R any](rows []R, by func(a, b R) int) []R {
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
