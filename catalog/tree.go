package catalog

import "slices"

// Tree is an ordered set of row pointers. Copying a Tree makes a snapshot. The zero value is empty.
type tree[T any] struct {
	root *treeNode[T]
	size int // number of rows
}

// node holds rows in order. An inner node has one more child than rows.
type treeNode[T any] struct {
	batch uint64 // the only batch that may modify the node
	rows  []*T
	kids  []*treeNode[T] // nil in a leaf
}

const (
	maxNodeRows = 32
	minNodeRows = maxNodeRows / 3 // except in the root
)

// Order is a total order of rows. It returns a negative number, 0 or a positive number, like cmp.Compare.
type order[T any] func(a, b *T) int

// Span selects a contiguous range. It returns a negative number for rows before the range, 0 inside it, and a positive
// number after it. A nil Span selects all rows.
type span[T any] func(row *T) int

// Len returns the number of rows.
func (t *tree[T]) Len() int { return t.size }

// seek returns the position of the first row that is not before s.
func (n *treeNode[T]) seek(s span[T]) int {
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
func (n *treeNode[T]) find(row *T, by order[T]) (int, bool) {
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
func (t *tree[T]) first(s span[T]) *T {
	var found *T
	for n := t.root; n != nil; {
		i := 0
		if s != nil {
			i = n.seek(s)
		}
		if i < len(n.rows) && (s == nil || s(n.rows[i]) == 0) {
			found = n.rows[i]
		}
		if n.kids == nil {
			break
		}
		n = n.kids[i]
	}
	return found
}

// Walk yields the rows of a span in order, until yield returns false.
func (t *tree[T]) walk(s span[T], yield func(*T) bool) {
	if t.root != nil {
		t.root.walk(s, s == nil, yield)
	}
}

// walk reports whether to continue after n. inside means that no row of n is before the span.
func (n *treeNode[T]) walk(s span[T], inside bool, yield func(*T) bool) bool {
	i := 0
	if !inside {
		i = n.seek(s)
	}
	for ; ; i++ {
		if n.kids != nil && !n.kids[i].walk(s, inside, yield) {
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
func (t *tree[T]) set(batch uint64, row *T, by order[T]) *T {
	if t.root == nil {
		t.root = &treeNode[T]{batch: batch}
	}
	t.root = t.root.writable(batch)
	old := t.root.set(row, by)
	if old == nil {
		t.size++
	}
	if len(t.root.rows) > maxNodeRows {
		row, right := t.root.split()
		t.root = &treeNode[T]{batch: batch, rows: []*T{row}, kids: []*treeNode[T]{t.root, right}}
	}
	return old
}

// writable returns n, or a copy if another batch created n.
func (n *treeNode[T]) writable(batch uint64) *treeNode[T] {
	if n.batch == batch {
		return n
	}
	c := &treeNode[T]{batch: batch, rows: append(make([]*T, 0, len(n.rows)+1), n.rows...)}
	if n.kids != nil {
		c.kids = append(make([]*treeNode[T], 0, len(n.kids)+1), n.kids...)
	}
	return c
}

// child returns a writable child of the writable node n.
func (n *treeNode[T]) kid(i int) *treeNode[T] {
	n.kids[i] = n.kids[i].writable(n.batch)
	return n.kids[i]
}

func (n *treeNode[T]) set(row *T, by order[T]) *T {
	i, found := n.find(row, by)
	switch {
	case found:
		old := n.rows[i]
		n.rows[i] = row
		return old
	case n.kids == nil:
		n.rows = slices.Insert(n.rows, i, row)
		return nil
	}
	old := n.kid(i).set(row, by)
	n.splitKid(i)
	return old
}

// splitChild splits a child that has grown too large.
func (n *treeNode[T]) splitKid(i int) {
	if len(n.kids[i].rows) > maxNodeRows {
		row, right := n.kids[i].split()
		n.rows = slices.Insert(n.rows, i, row)
		n.kids = slices.Insert(n.kids, i+1, right)
	}
}

// split keeps the first half of n. It returns the middle row and a node with the second half.
func (n *treeNode[T]) split() (*T, *treeNode[T]) {
	at := len(n.rows) / 2
	row, right := n.rows[at], &treeNode[T]{batch: n.batch, rows: slices.Clone(n.rows[at+1:])}
	n.rows = slices.Delete(n.rows, at, len(n.rows))
	if n.kids != nil {
		right.kids = slices.Clone(n.kids[at+1:])
		n.kids = slices.Delete(n.kids, at+1, len(n.kids))
	}
	return row, right
}

// Remove deletes the row that equals row in the order, and returns it, or nil.
func (t *tree[T]) remove(batch uint64, row *T, by order[T]) *T {
	if t.root == nil {
		return nil
	}
	t.root = t.root.writable(batch)
	old := t.root.remove(row, by)
	if old != nil {
		t.size--
	}
	if len(t.root.rows) == 0 {
		if t.root.kids != nil {
			t.root = t.root.kids[0]
		} else {
			t.root = nil
		}
	}
	return old
}

func (n *treeNode[T]) remove(row *T, by order[T]) *T {
	i, found := n.find(row, by)
	if n.kids == nil {
		if !found {
			return nil
		}
		old := n.rows[i]
		n.rows = slices.Delete(n.rows, i, i+1)
		return old
	}
	var old *T
	if found {
		old, n.rows[i] = n.rows[i], n.kid(i).takeLast()
	} else {
		old = n.kid(i).remove(row, by)
	}
	n.mend(i)
	return old
}

// takeLast removes and returns the last row of n's subtree.
func (n *treeNode[T]) takeLast() *T {
	if n.kids == nil {
		last := len(n.rows) - 1
		row := n.rows[last]
		n.rows = slices.Delete(n.rows, last, last+1)
		return row
	}
	last := len(n.kids) - 1
	row := n.kid(last).takeLast()
	n.mend(last)
	return row
}

// rebalance merges a child that has become too small with its sibling, and splits the result if it is too large.
func (n *treeNode[T]) mend(i int) {
	if len(n.kids[i].rows) >= minNodeRows {
		return
	}
	i = max(i-1, 0)
	left, right := n.kid(i), n.kids[i+1]
	left.rows = append(append(left.rows, n.rows[i]), right.rows...)
	left.kids = append(left.kids, right.kids...)
	n.rows = slices.Delete(n.rows, i, i+1)
	n.kids = slices.Delete(n.kids, i+1, i+2)
	n.splitKid(i)
}
