package state

import (
	"net/netip"
	"runtime"
	"slices"
	"sync"

	"muster/catalog"
	"muster/catalog/internal/btree"
)

// fill loads decoded rows into empty tables. Of duplicate rows, the last one wins.
func (t *tables) fill(chunks []*decodeChunk) {
	l := loader{batch: t.batch, runs: map[recordKind][]decodedRun{}}
	for _, p := range chunks {
		for _, run := range p.runs {
			l.runs[run.kind] = append(l.runs[run.kind], run.rows)
		}
	}
	for _, d := range schema.all {
		d.load(&l, t)
	}
	l.run()
	t.sums.add(l.sums)
}

// loader holds the decoded rows of a restore, and the work that runs in parallel once all primary indexes exist.
type loader struct {
	batch uint64
	runs  map[recordKind][]decodedRun // in stream order
	jobs  []func()

	mu   sync.Mutex
	sums rowSums
}

// decodedRows returns all rows of the type in stream order.
func (r *rowType[T]) decodedRows(l *loader) []*T {
	var parts [][]*T
	for _, run := range l.runs[r.kind] {
		parts = append(parts, run.(*plainRun[T]).rows)
	}
	return slices.Concat(parts...)
}

// loadTable builds a table's primary index, and queues its other indexes.
func loadTable[T any](l *loader, t *table[T], rows []*T) {
	rows = btree.SortUnique(rows, t.indexes[byID].order)
	t.by[byID] = btree.Build(l.batch, rows)
	for i, x := range t.indexes[1:] {
		l.jobs = append(l.jobs, func() { t.by[1+i] = btree.Build(l.batch, sortedFor(&x, rows)) })
	}
}

// addSums queues the hashing of some rows.
func (l *loader) addSums(hash func() rowSums) {
	l.jobs = append(l.jobs, func() {
		sums := hash()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sums.add(sums)
	})
}

// run does the queued work.
func (l *loader) run() {
	work := make(chan func(), len(l.jobs))
	for _, job := range l.jobs {
		work <- job
	}
	close(work)
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(l.jobs)) {
		workers.Go(func() {
			for job := range work {
				job()
			}
		})
	}
	workers.Wait()
}

// sortedFor returns the rows that belong to an index, in its order. As a method it would be compiled, with its sorts, for
// each table in each package that imports this one.
func sortedFor[T any](x *index[T], rows []*T) []*T {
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
	slices.SortFunc(groups, func(a, b group) int { return catalog.CompareFold(a.text, b.text) })
	next, at := make([]int, len(groups)), 0 // the next free position of each group
	for i, g := range groups {
		if i > 0 && catalog.EqualFold(groups[i-1].text, g.text) {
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
