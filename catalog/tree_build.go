package catalog

// builtNodeRows is how full Build makes its nodes. The free space lets most later inserts avoid a split.
const filledNodeRows = maxNodeRows * 7 / 8

// Build returns a tree of sorted, distinct rows. It makes no comparisons and is much faster than repeated Set calls.
func buildTree[T any](batch uint64, rows []*T) tree[T] {
	if len(rows) == 0 {
		return tree[T]{}
	}
	room := filledNodeRows // capacity of a tree of this height
	for room < len(rows) {
		room = (room+1)*(filledNodeRows+1) - 1
	}
	return tree[T]{root: buildNode(batch, rows, room), size: len(rows)}
}

// buildNode returns a subtree with the fewest children that fit the rows. All children have the same size, so each is
// at least half full. A leaf's capacity is builtNodeRows.
func buildNode[T any](batch uint64, rows []*T, room int) *treeNode[T] {
	n := &treeNode[T]{batch: batch}
	if room == filledNodeRows {
		n.rows = append(make([]*T, 0, len(rows)), rows...)
		return n
	}
	below := (room - filledNodeRows) / (filledNodeRows + 1) // capacity of a child
	kids := len(rows)/(below+1) + 1
	n.rows, n.kids = make([]*T, 0, kids-1), make([]*treeNode[T], 0, kids)
	for left := kids; left > 0; left-- {
		size := (len(rows) - (left - 1)) / left // without the rows that separate the children
		n.kids = append(n.kids, buildNode(batch, rows[:size], below))
		if left > 1 {
			n.rows = append(n.rows, rows[size])
			rows = rows[size+1:]
		}
	}
	return n
}
