package state

import (
	"net/netip"
	"runtime"
	"slices"
	"sync"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/internal/btree"
)

// fill loads decoded rows into empty tables. Of duplicate rows, the last one wins.
func (t *tables) fill(chunks []*decodeChunk) {
	packed := 0 // records of nodes, instances and checks
	for _, p := range chunks {
		t.sums.add(p.rows.sums)
		packed += len(p.rows.nodes) + len(p.rows.instances) + len(p.rows.checks)
		if p.rows.autopilot != nil {
			t.autopilot = p.rows.autopilot
		}
		if p.rows.datacenters != nil {
			t.datacenters = p.rows.datacenters
		}
		if p.rows.zoneKeys != nil {
			t.zoneKeys = p.rows.zoneKeys
		}
		if p.rows.trust != nil {
			t.trust = p.rows.trust
		}
		if p.rows.zone != nil {
			t.zone = p.rows.zone
		}
		if p.rows.lineage != nil {
			t.lineage = *p.rows.lineage
		}
		if p.rows.level != nil {
			t.level, t.mixTag, t.origins = p.rows.level.Level, p.rows.level.MixTag, p.rows.level.Origins
		}
	}
	t.acl = loadACL(chunks)
	b := indexBuilder{batch: t.batch, chunks: chunks}
	loadTable(&b, &t.nodes.packed, func(p *decodedRows) []*nodeRow { return p.nodes })
	loadTable(&b, &t.instances.packed, func(p *decodedRows) []*instanceRow { return p.instances })
	loadTable(&b, &t.checks.packed, func(p *decodedRows) []*checkRow { return p.checks })
	loadTable(&b, &t.coordinates, func(p *decodedRows) []*catalog.NodeCoordinate { return p.coordinates })
	loadTable(&b, &t.observations, func(p *decodedRows) []*catalog.Observation { return p.observations })
	loadTable(&b, &t.transitions, func(p *decodedRows) []*catalog.HealthTransition { return p.transitions })
	loadTable(&b, &t.brakes, func(p *decodedRows) []*catalog.Brake { return p.brakes })
	loadTable(&b, &t.events, func(p *decodedRows) []*catalog.Event { return p.events })
	loadTable(&b, &t.queries, func(p *decodedRows) []*catalog.PreparedQuery { return p.queries })
	loadTable(&b, &t.tsigKeys, func(p *decodedRows) []*dynamic.Key { return p.tsigKeys })
	loadTable(&b, &t.records, func(p *decodedRows) []*dynamic.Record { return p.records })
	loadTable(&b, &t.invitations, func(p *decodedRows) []*enrolment.Invitation { return p.invitations })
	loadTable(&b, &t.hosts, func(p *decodedRows) []*enrolment.Host { return p.hosts })
	loadTable(&b, &t.keys, func(p *decodedRows) []*catalog.Pair { return p.keys })
	loadTable(&b, &t.tombstones, func(p *decodedRows) []*tombstone { return p.tombstones })
	loadTable(&b, &t.versions, func(p *decodedRows) []*version { return p.versions })
	for _, m := range loadTable(&b, &t.dedup, func(p *decodedRows) []*dedupEntry { return p.dedup }) {
		t.dedupBytes += m.cost()
	}
	loadTable(&b, &t.sessions, func(p *decodedRows) []*catalog.Session { return p.sessions })
	loadTable(&b, &t.delays, func(p *decodedRows) []*catalog.LockDelay { return p.delays })
	t.shareStrings()                                              // needs only the primary indexes, and does not change the order of the others
	if packed != t.nodes.len()+t.instances.len()+t.checks.len() { // there were duplicates
		t.sums = sumOf(&t.nodes)
		t.sums.add(sumOf(&t.instances))
		t.sums.add(sumOf(&t.checks))
	}
	b.jobs = append(b.jobs, func() { t.sums.add(t.sumOfUnpacked()) })
	b.run()
	for r := range t.records.rows(byID, nil) {
		t.addUsage(r, 1)
	}
}

// shareStrings makes decoded observations share their node's name instead of holding copies. The rows are not published
// yet, so they may be modified.
func (t *tables) shareStrings() {
	for o := range t.observations.rows(byID, nil) {
		if n := t.node(o.Observer); n != nil {
			o.Observer = n.Name
		}
	}
}

// indexBuilder builds indexes in parallel.
type indexBuilder struct {
	batch  uint64
	chunks []*decodeChunk
	jobs   []func()
}

// loadTable builds a table's primary index, and queues its other indexes.
func loadTable[T any](b *indexBuilder, t *table[T], of func(*decodedRows) []*T) []*T {
	n := 0
	for _, p := range b.chunks {
		n += len(of(&p.rows))
	}
	rows := make([]*T, 0, n)
	for _, p := range b.chunks {
		rows = append(rows, of(&p.rows)...)
	}
	rows = btree.SortUnique(rows, t.indexes[byID].order)
	t.by[byID] = btree.Build(b.batch, rows)
	for i, x := range t.indexes[1:] {
		b.jobs = append(b.jobs, func() { t.by[1+i] = btree.Build(b.batch, x.sorted(rows)) })
	}
	return rows
}

// run builds the queued indexes.
func (b *indexBuilder) run() {
	work := make(chan func(), len(b.jobs))
	for _, job := range b.jobs {
		work <- job
	}
	close(work)
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(b.jobs)) {
		workers.Go(func() {
			for job := range work {
				job()
			}
		})
	}
	workers.Wait()
}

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
