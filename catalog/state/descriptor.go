package state

import (
	"encoding/json"
	"iter"
	"slices"

	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
)

// A descriptor is all that snapshots, restores, digests and followers know about one kind of row. Most rows have a
// [tableDescriptor]. [newSchema] lists all descriptors.
type descriptor interface {
	info() rowInfo
	// create sets up the empty table.
	create(t *tables)
	// persist writes the rows that a reader holds.
	persist(p *persister, t *tables, reader audience)
	// newRun returns an empty list for decoded records.
	newRun() decodedRun
	// load fills the empty table with the decoded rows.
	load(l *loader, t *tables)
}

// rowInfo is the part of a [rowType] that does not depend on its Go type.
type rowInfo struct {
	kind      recordKind
	name      string
	audience  audience
	resources string
}

// rowType describes one kind of row, however it is stored. Only kind and name are required. By default, rows stay on
// the servers, and are persisted and hashed as JSON.
type rowType[T any] struct {
	kind recordKind
	name string // as `muster snapshot inspect` shows it

	// copied sends the rows to followers, if their [catalog.Level] is at least since. The commands that write them must
	// call [tx.sendToFollowers].
	copied bool
	since  int
	// redact returns a row without its secrets. Followers receive that form, and digests cover it.
	redact func(row *T) *T
	// resources is the prefix of the resources that change with the rows. Their indexes go to the same agents as the
	// rows. Resources that no descriptor claims go to all followers.
	resources string

	codec codec[T]
	// decoded sets the fields of a restored row that its record lacks.
	decoded func(row *T)

	// hash replaces the hash of the redacted record. Its result must be the same in every release; see [DigestVersion].
	hash func(h *hasher, row *T) uint64
	// hashLevel5 hashes the fields of that level. Later ones need no function.
	hashLevel5 func(h *hasher, row *T) uint64
	// rowAudience is set if rows differ in who holds them.
	rowAudience func(row *T) audience
	// size is set if the rows count against the limit of stored data. hashed is the length of the hashed form.
	size func(row *T, hashed int) Stored

	// watches names the watch keys that a write fires. Most tables are watched through a resource instead.
	watches func(row *T, touch func(watchKey))
	// beforeWrite is set if the rows yield DNS records; see [zoneBefore].
	beforeWrite func(t *tx, row *T, gone bool)
	// afterWrite keeps derived rows and the [entryMemo] current. old is nil for a new row, and now for a removed one.
	afterWrite func(t *tx, old, now *T)
	// writes returns the list in which a [Recorder] finds changed rows.
	writes func(w *Writes) *[]Write[T]
}

func (r *rowType[T]) info() rowInfo { return rowInfo{r.kind, r.name, r.audience(), r.resources} }

func (r *rowType[T]) audience() audience {
	if r.copied {
		return audience(r.since)
	}
	return serversOnly
}

// audienceOf returns who holds a row.
func (r *rowType[T]) audienceOf(row *T) audience {
	if r.rowAudience != nil {
		return r.rowAudience(row)
	}
	return r.audience()
}

func (r *rowType[T]) redacted(row *T) *T {
	if r.redact != nil {
		return r.redact(row)
	}
	return row
}

// persistRows writes those of the rows that a reader holds.
func (r *rowType[T]) persistRows(p *persister, rows iter.Seq[*T], reader audience) {
	for row := range rows {
		if r.persistRow(p, row, reader); p.err != nil {
			return
		}
	}
}

func (r *rowType[T]) persistRow(p *persister, row *T, reader audience) {
	if reader != serversOnly {
		if r.audienceOf(row) > reader {
			return
		}
		row = r.redacted(row)
	}
	p.write(r.kind, func(w *rowjson.Writer) error { return r.codec.encode(w, row) })
}

// tableDescriptor describes a [table].
type tableDescriptor[T any] struct {
	rowType[T]
	field   func(t *tables) *table[T]
	indexes []index[T] // the first is the primary index, which holds every row under a unique key
	// loaded rebuilds what derives from the rows after a restore. It may use the primary indexes of this table and of
	// those before it in the schema.
	loaded func(t *tables)
}

func (d *tableDescriptor[T]) create(t *tables) {
	*d.field(t) = table[T]{layout: &layout[T]{indexes: d.indexes, rowType: &d.rowType}}
}

func (d *tableDescriptor[T]) persist(p *persister, t *tables, reader audience) {
	d.persistRows(p, d.field(t).all(), reader)
}

func (d *tableDescriptor[T]) load(l *loader, t *tables) {
	loadTable(l, d.field(t), d.decodedRows(l))
	if d.loaded != nil {
		d.loaded(t)
	}
	l.addSums(func() rowSums { return sumOf(d.field(t)) })
}

// packedDescriptor describes a [packedTable].
type packedDescriptor[T any] struct {
	rowType[T]
	field   func(t *tables) *packedTable[T]
	indexes []index[packed.Row[T]]
	pack    func(*T) *packed.Row[T]
	unpack  func(*packed.Row[T]) *T
	loaded  func(t *tables) // as in [tableDescriptor]
}

func (d *packedDescriptor[T]) create(t *tables) {
	*d.field(t) = packedTable[T]{table[packed.Row[T]]{layout: &layout[packed.Row[T]]{indexes: d.indexes}}, d}
}

func (d *packedDescriptor[T]) persist(p *persister, t *tables, reader audience) {
	d.persistRows(p, d.field(t).all(), reader)
}

func (d *packedDescriptor[T]) newRun() decodedRun { return &packedRun[T]{of: d} }

func (d *packedDescriptor[T]) load(l *loader, t *tables) {
	var sums rowSums
	var parts [][]*packed.Row[T]
	for _, run := range l.runs[d.kind] {
		run := run.(*packedRun[T])
		parts = append(parts, run.rows)
		sums.add(run.sums)
	}
	rows, into := slices.Concat(parts...), d.field(t)
	if loadTable(l, &into.packed, rows); into.len() != len(rows) { // there were duplicates
		sums = sumOf(into)
	}
	t.sums.add(sums)
	if d.loaded != nil {
		d.loaded(t)
	}
}

// singleDescriptor describes a row that exists at most once. Commands replace it without [put]. So they notify its
// watchers themselves, and only the digest of servers covers it.
type singleDescriptor[T any] struct {
	rowType[T]
	get func(t *tables) *T // nil if there is no row
	set func(t *tables, row *T)
	// unhashed leaves the row out of the digest.
	unhashed bool
}

func (d *singleDescriptor[T]) create(*tables) {}

func (d *singleDescriptor[T]) persist(p *persister, t *tables, reader audience) {
	if row := d.get(t); row != nil {
		d.persistRow(p, row, reader)
	}
}

func (d *singleDescriptor[T]) load(l *loader, t *tables) {
	if rows := d.decodedRows(l); len(rows) > 0 {
		d.set(t, rows[len(rows)-1])
	}
}

// singleRow is a [singleDescriptor] of any type.
type singleRow interface {
	// digest returns the hash of the row, or 0. It hashes only a row that differs from the cached one.
	digest(h *hasher, t *tables, cache *cachedHash) uint64
}

func (d *singleDescriptor[T]) digest(h *hasher, t *tables, cache *cachedHash) uint64 {
	if d.unhashed {
		return 0
	}
	row := d.get(t)
	if row == nil {
		return 0
	}
	if cache.row != row {
		*cache = cachedHash{row, d.hashOf(h, row)}
	}
	return cache.hash
}

// codec converts between a row and the JSON of its record. The zero value uses encoding/json.
type codec[T any] struct {
	write func(w *rowjson.Writer, row *T) error
	read  func(r *rowjson.Reader, body []byte, row *T) error
}

func (c codec[T]) encode(w *rowjson.Writer, row *T) error {
	if c.write != nil {
		return c.write(w, row)
	}
	return w.Any(row)
}

// decode fills an empty row.
func (c codec[T]) decode(r *rowjson.Reader, body []byte, row *T) error {
	if c.read != nil {
		return c.read(r, body, row)
	}
	return json.Unmarshal(body, row)
}

// fastCodec returns a codec that gives the results of encoding/json without reflection. The strings of a decoded row
// are valid only until the next record.
func fastCodec[T any](write func(*rowjson.Writer, *T), read func(*rowjson.Reader, *T)) codec[T] {
	return codec[T]{
		write: func(w *rowjson.Writer, row *T) error {
			w.Begin()
			write(w, row)
			return w.End()
		},
		read: func(r *rowjson.Reader, body []byte, row *T) error { return decodeRow(r, body, row, read) },
	}
}

// recordCodec returns a codec for rows whose record is another type.
func recordCodec[T, R any](toRecord func(*T) *R, toRow func(*R) (T, error)) codec[T] {
	return codec[T]{
		write: func(w *rowjson.Writer, row *T) error { return w.Any(toRecord(row)) },
		read: func(_ *rowjson.Reader, body []byte, row *T) (err error) {
			var record R
			if err = json.Unmarshal(body, &record); err == nil {
				*row, err = toRow(&record)
			}
			return err
		},
	}
}
