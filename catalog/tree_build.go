package catalog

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
