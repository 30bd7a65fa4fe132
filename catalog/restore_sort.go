package catalog

import (
	"net/netip"
	"slices"
)

// sorted returns the rows that belong to the index, in its order.
func (x *index[T]) sorted(rows []*T) []*T {
	held := make([]*T, 0, len(rows))
	for _, r := range rows {
		if x.includes == nil || x.includes(r) {
			held = append(held, r)
		}
	}
	if x.text != nil {
		if grouped := groupBy(held, x.text); grouped != nil {
			return grouped
		}
	}
	if x.address == nil {
		slices.SortFunc(held, x.order)
		return held
	}
	// Parsing an address in each comparison would dominate the restore.
	type ranked struct {
		address netip.Addr
		row     *T
	}
	all := make([]ranked, len(held))
	for i, r := range held {
		all[i] = ranked{addressOf(x.address(r)), r}
	}
	slices.SortFunc(all, func(a, b ranked) int {
		if c := a.address.Compare(b.address); c != 0 {
			return c
		}
		return x.order(a.row, b.row)
	})
	for i, r := range all {
		held[i] = r.row
	}
	return held
}

// groupBy stably sorts rows by a string. Many rows share a string, so it needs far fewer comparisons than a sort. It
// returns nil if two strings differ only in case, because their rows must be interleaved.
func groupBy[T any](rows []*T, text func(*T) string) []*T {
	type group struct {
		text   string
		number int // in order of first appearance
		size   int
	}
	var groups []group
	numbers, of := map[string]int{}, make([]int32, len(rows))
	for i, row := range rows {
		name := text(row)
		n, known := numbers[name]
		if !known {
			n = len(groups)
			numbers[name] = n
			groups = append(groups, group{text: name, number: n})
		}
		groups[n].size++
		of[i] = int32(n)
	}
	slices.SortFunc(groups, func(a, b group) int { return CompareFold(a.text, b.text) })
	next, at := make([]int, len(groups)), 0 // the next free position of each group
	for i, g := range groups {
		if i > 0 && EqualFold(groups[i-1].text, g.text) {
			return nil
		}
		next[g.number] = at
		at += g.size
	}
	sorted := make([]*T, len(rows))
	for i, row := range rows {
		sorted[next[of[i]]] = row
		next[of[i]]++
	}
	return sorted
}
