package state

import (
	"strings"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
)

// table is one version of all rows of a kind. Copying it makes a snapshot.
type table[T any] struct {
	*layout[T]
	by [maxIndexes]btree.Tree[T] // one per index of the layout
}

// layout describes how a table's rows are indexed and watched. It is immutable.
type layout[T any] struct {
	indexes     []index[T] // the first is the primary index, which holds every row under a unique key
	watches     func(row *T, touch func(watchKey))
	beforeWrite func(t *tx, row *T, gone bool) // see [zoneBefore]; nil if the rows yield no DNS records
}

// anyTable is a [table] or a [packedTable].
type anyTable[T any] interface {
	put(batch uint64, row *T) (old *T)
	remove(batch uint64, row *T) (old *T)
	all() func(yield func(*T) bool)
	effects() (watches func(row *T, touch func(watchKey)), zoned func(t *tx, row *T, gone bool))
}

func (l *layout[T]) effects() (func(*T, func(watchKey)), func(*tx, *T, bool)) {
	return l.watches, l.beforeWrite
}

const maxIndexes = 6

// index is one order of a table's rows. A secondary index breaks ties by the primary key, so that each row has a unique
// position.
type index[T any] struct {
	order    btree.Order[T]
	includes func(row *T) bool // selects the rows to index; nil: all
	// text is set if the index sorts by a string, ignoring case, and then by the primary key. It speeds up restores.
	text func(row *T) string
	// address is set if the index sorts by an address first. It speeds up restores.
	address func(row *T) string
}

// first returns the first row of a span in an index, or nil.
func (t *table[T]) first(index int, s btree.Span[T]) *T { return t.by[index].First(s) }

// rows yields the rows of a span in index order.
func (t *table[T]) rows(index int, s btree.Span[T]) func(yield func(*T) bool) {
	return func(yield func(*T) bool) { t.by[index].Walk(s, yield) }
}

func (t *table[T]) all() func(yield func(*T) bool) { return t.rows(byID, nil) }

func (t *table[T]) len() int { return t.by[byID].Len() }

// put writes a row to all indexes. It returns the row that it replaced, or nil.
func (t *table[T]) put(batch uint64, row *T) *T {
	old := t.by[byID].Set(batch, row, t.indexes[byID].order)
	for i, x := range t.indexes[1:] {
		in := &t.by[1+i]
		holds := x.includes == nil || x.includes(row)
		if old != nil && (x.includes == nil || x.includes(old)) && (!holds || x.order(old, row) != 0) {
			in.Remove(batch, old, x.order)
		}
		if holds {
			in.Set(batch, row, x.order)
		}
	}
	return old
}

// remove deletes a row from all indexes and returns the stored row.
func (t *table[T]) remove(batch uint64, row *T) *T {
	old := t.by[byID].Remove(batch, row, t.indexes[byID].order)
	for i, x := range t.indexes[1:] {
		if x.includes == nil || x.includes(row) {
			t.by[1+i].Remove(batch, row, x.order)
		}
	}
	return old
}

// tx is a batch of writes that builds the next version of all tables. Readers see nothing before it is published, and
// dropping it undoes it.
type tx struct {
	*tables
	index      uint64  // raft index of the command being applied
	batches    *uint64 // the last batch number in use; nil for a read-only tx
	touched    []watchKey
	feed       []command.Command // the current entry's successful commands, for the ChangeLog
	aggregated []RowRef          // for the current entry; see Change
	zoneBefore zoneBefore
	recent     *recentRows
	hasher     *hasher
	writes     *Writes // of the current entry; nil without a [Recorder]
	follower   bool    // see [NewFollower]
}

// begin starts a batch on the current tables.
func (s *State) begin() *tx {
	next := *s.current.Load().tables
	s.batch++
	next.batch = s.batch
	return &tx{tables: &next, batches: &s.batch, recent: s.recent.begin(s.batch), hasher: &s.hasher, follower: s.follower}
}

// put writes a row, and queues notifications for its watchers and those of the row it replaces.
func put[T any](t *tx, in anyTable[T], row *T) {
	watches, zoned := in.effects()
	if zoned != nil && t.zone != nil {
		zoned(t, row, false)
	}
	old := in.put(t.batch, row)
	noteWrite(t.writes, old, row)
	if old != nil {
		watches(old, t.notify)
		t.recent.add(t.batch, old)
		t.hasher.drop(&t.sums, old)
	}
	t.hasher.add(&t.sums, row)
	t.recent.add(t.batch, row)
	watches(row, t.notify)
}

// remove deletes a row that is known to exist.
func remove[T any](t *tx, from anyTable[T], row *T) {
	watches, zoned := from.effects()
	if zoned != nil && t.zone != nil {
		zoned(t, row, true)
	}
	if old := from.remove(t.batch, row); old != nil {
		noteWrite(t.writes, old, nil)
		t.hasher.drop(&t.sums, old)
	}
	watches(row, t.notify)
	t.recent.add(t.batch, row)
}

func (t *tx) notify(key watchKey) { t.touched = append(t.touched, key) }

// touch records that resources changed at this index, which wakes their watchers.
func (t *tx) touch(resources ...string) {
	for _, r := range resources {
		put(t, &t.versions, &version{Resource: r, Index: t.index})
	}
}

// packedTable stores its rows packed, because there are many. It takes and returns unpacked rows, and each read returns
// a new one.
type packedTable[T any] struct {
	packed table[packed.Row[T]]
	*packing[T]
}

// packing describes how rows are packed and what a write triggers. It is immutable.
type packing[T any] struct {
	pack        func(*T) *packed.Row[T]
	unpack      func(*packed.Row[T]) *T
	watches     func(row *T, touch func(watchKey)) // as in [layout]
	beforeWrite func(t *tx, row *T, gone bool)
}

func (p *packing[T]) effects() (func(*T, func(watchKey)), func(*tx, *T, bool)) {
	return p.watches, p.beforeWrite
}

// packBufferBytes fits most rows, so packing needs no heap buffer.
const packBufferBytes = 512

func (t *packedTable[T]) first(index int, s btree.Span[packed.Row[T]]) *T {
	return t.unpacked(t.packed.first(index, s))
}

func (t *packedTable[T]) unpacked(row *packed.Row[T]) *T {
	if row == nil {
		return nil
	}
	return t.unpack(row)
}

func (t *packedTable[T]) rows(index int, s btree.Span[packed.Row[T]]) func(yield func(*T) bool) {
	return func(yield func(*T) bool) {
		t.packed.by[index].Walk(s, func(row *packed.Row[T]) bool { return yield(t.unpack(row)) })
	}
}

func (t *packedTable[T]) all() func(yield func(*T) bool) { return t.rows(byID, nil) }

func (t *packedTable[T]) len() int { return t.packed.len() }

func (t *packedTable[T]) put(batch uint64, row *T) *T {
	return t.unpacked(t.packed.put(batch, t.pack(row)))
}

func (t *packedTable[T]) remove(batch uint64, row *T) *T {
	return t.unpacked(t.packed.remove(batch, t.pack(row)))
}

// byNodeAndID orders rows whose first two keys are node and ID.
func byNodeAndID[T any](a, b *packed.Row[T]) int {
	inA, inB := a.Read(), b.Read()
	if c := catalog.CompareFold(inA.Text(), inB.Text()); c != 0 {
		return c
	}
	return strings.Compare(inA.Text(), inB.Text())
}
