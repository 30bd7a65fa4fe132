package catalog

import (
	"runtime"
	"slices"
	"sync"

	"muster/catalog/dynamic"
)

// fill loads decoded rows into empty tables. Of duplicate rows, the last one wins.
func (t *tables) fill(pieces []*piece) {
	packed := 0 // records of nodes, instances and checks
	for _, p := range pieces {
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
	t.acl = aclOf(pieces)
	b := builder{batch: t.batch, pieces: pieces}
	gather(&b, &t.nodes.kept, func(p *pile) []*nodeRow { return p.nodes })
	gather(&b, &t.instances.kept, func(p *pile) []*instanceRow { return p.instances })
	gather(&b, &t.checks.kept, func(p *pile) []*checkRow { return p.checks })
	gather(&b, &t.coordinates, func(p *pile) []*NodeCoordinate { return p.coordinates })
	gather(&b, &t.observations, func(p *pile) []*Observation { return p.observations })
	gather(&b, &t.turns, func(p *pile) []*Turn { return p.turns })
	gather(&b, &t.brakes, func(p *pile) []*Brake { return p.brakes })
	gather(&b, &t.events, func(p *pile) []*Event { return p.events })
	gather(&b, &t.queries, func(p *pile) []*PreparedQuery { return p.queries })
	gather(&b, &t.tsigKeys, func(p *pile) []*dynamic.Key { return p.tsigKeys })
	gather(&b, &t.records, func(p *pile) []*dynamic.Record { return p.records })
	gather(&b, &t.keys, func(p *pile) []*Pair { return p.keys })
	gather(&b, &t.graves, func(p *pile) []*grave { return p.graves })
	gather(&b, &t.versions, func(p *pile) []*version { return p.versions })
	for _, m := range gather(&b, &t.memories, func(p *pile) []*memory { return p.memories }) {
		t.remembered += m.charge()
	}
	gather(&b, &t.sessions, func(p *pile) []*Session { return p.sessions })
	gather(&b, &t.delays, func(p *pile) []*Delay { return p.delays })
	t.share()                                                     // needs only the primary indexes, and does not change the order of the others
	if packed != t.nodes.len()+t.instances.len()+t.checks.len() { // there were duplicates
		t.sums = sumOf(&t.nodes)
		t.sums.add(sumOf(&t.instances))
		t.sums.add(sumOf(&t.checks))
	}
	b.jobs = append(b.jobs, func() { t.sums.add(t.sumOfUnpacked()) })
	b.run()
	for r := range t.records.rows(byID, nil) {
		t.count(r, 1)
	}
}

// shareStrings makes decoded observations share their node's name instead of holding copies. The rows are not published
// yet, so they may be modified.
func (t *tables) share() {
	for o := range t.observations.rows(byID, nil) {
		if n := t.node(o.Observer); n != nil {
			o.Observer = n.Name
		}
	}
}

// indexBuilder builds indexes in parallel.
type builder struct {
	batch  uint64
	pieces []*piece
	jobs   []func()
}

// loadTable builds a table's primary index, and queues its other indexes.
func gather[T any](b *builder, t *table[T], of func(*pile) []*T) []*T {
	n := 0
	for _, p := range b.pieces {
		n += len(of(&p.rows))
	}
	rows := make([]*T, 0, n)
	for _, p := range b.pieces {
		rows = append(rows, of(&p.rows)...)
	}
	rows = inOrder(rows, t.indexes[byID].order)
	t.by[byID] = buildTree(b.batch, rows)
	for i, x := range t.indexes[1:] {
		b.jobs = append(b.jobs, func() { t.by[1+i] = buildTree(b.batch, x.sorted(rows)) })
	}
	return rows
}

// run builds the queued indexes.
func (b *builder) run() {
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

// sortUnique sorts rows and keeps the last of any duplicates. Persist writes rows sorted, so only a forged file needs
// the sort.
func inOrder[T any](rows []*T, by order[T]) []*T {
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
