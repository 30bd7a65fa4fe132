package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
)

// decodeChunkBytes is roughly how much of a persisted state one worker decodes at a time.
const decodeChunkBytes = 64 << 10

// decoder decodes records on all processors while the next ones are read. One goroutine adds records and calls end.
type decoder struct {
	work       chan *decodeChunk
	free       chan *recordBuffer // reusable buffers; they bound the undecoded input
	workers    sync.WaitGroup
	failed     atomic.Bool
	verifyOnly bool // decode rows but do not keep them

	chunks []*decodeChunk // in stream order
	open   *decodeChunk   // the chunk being filled, or nil
	count  uint64         // records added
}

// decodeChunk holds consecutive records, and after decoding their rows.
type decodeChunk struct {
	first   uint64        // number of the first record
	records *recordBuffer // nil once decoded
	runs    []kindRun
	err     error
}

// recordBuffer holds several records in one buffer.
type recordBuffer struct {
	data []byte
	list []record
}

// record is a record's kind and end offset. It starts where the previous one ends.
type record struct {
	kind recordKind
	end  int
}

// newDecoder returns a decoder. With verifyOnly it keeps no rows.
func newDecoder(verifyOnly bool) *decoder {
	n := runtime.GOMAXPROCS(0)
	d := &decoder{verifyOnly: verifyOnly, work: make(chan *decodeChunk, n), free: make(chan *recordBuffer, 2*n+1)}
	for range cap(d.free) {
		d.free <- &recordBuffer{}
	}
	for range n {
		d.workers.Go(d.run)
	}
	return d
}

func (d *decoder) run() {
	r := rowDecoder{json: rowjson.Reader{Borrow: true}, verifyOnly: d.verifyOnly}
	for p := range d.work {
		if p.err = p.decode(&r); p.err != nil {
			d.failed.Store(true)
		}
		if d.verifyOnly {
			p.runs = nil
		}
		r := p.records
		p.records = nil
		if cap(r.data) > 4*decodeChunkBytes {
			r.data = nil
		}
		r.data, r.list = r.data[:0], r.list[:0]
		d.free <- r
		runtime.Gosched() // a running agent must keep answering queries
	}
}

// buffer returns the space for the next record's body.
func (d *decoder) buffer(size int) []byte {
	if d.open != nil && len(d.open.records.data)+size > decodeChunkBytes {
		d.flush()
	}
	if d.open == nil {
		d.open = &decodeChunk{first: d.count, records: <-d.free}
		d.chunks = append(d.chunks, d.open)
	}
	r := d.open.records
	if cap(r.data)-len(r.data) < size {
		r.data = slices.Grow(r.data, max(size, decodeChunkBytes-len(r.data)))
	}
	return r.data[len(r.data):][:size]
}

// add commits the record whose body was written to the last buffer.
func (d *decoder) add(k recordKind, body []byte) {
	r := d.open.records
	r.data = r.data[:len(r.data)+len(body)]
	r.list = append(r.list, record{k, len(r.data)})
	d.count++
}

func (d *decoder) flush() {
	if d.open != nil {
		d.work <- d.open
		d.open = nil
	}
}

// end waits for the workers. It returns the error of the first record that could not be decoded.
func (d *decoder) end() ([]*decodeChunk, error) {
	d.flush()
	close(d.work)
	d.workers.Wait()
	for _, p := range d.chunks {
		if p.err != nil {
			return nil, p.err
		}
	}
	return d.chunks, nil
}

func (p *decodeChunk) decode(r *rowDecoder) error {
	start := 0
	for i, one := range p.records.list {
		if err := p.add(r, one.kind, p.records.data[start:one.end]); err != nil {
			return fmt.Errorf("row %d: %w", p.first+uint64(i), err)
		}
		start = one.end
	}
	return nil
}

// ErrUnknownKind means that a record comes from a later release, or is damaged.
var ErrUnknownKind = errors.New("unknown kind")

// add decodes one record.
func (p *decodeChunk) add(r *rowDecoder, k recordKind, body []byte) error {
	if len(p.runs) == 0 || p.runs[len(p.runs)-1].kind != k {
		d := schema.byKind[k]
		if d == nil {
			return fmt.Errorf("%w %d", ErrUnknownKind, k)
		}
		p.runs = append(p.runs, kindRun{k, d.newRun()})
	}
	return p.runs[len(p.runs)-1].rows.add(r, body)
}

// decodedRun collects the rows of consecutive records of one kind.
type decodedRun interface {
	add(r *rowDecoder, body []byte) error
}

// kindRun is a run and the kind of its records.
type kindRun struct {
	kind recordKind
	rows decodedRun
}

// plainRun is the run of every kind that is not packed.
type plainRun[T any] struct {
	of   *rowType[T]
	rows []*T
}

func (r *rowType[T]) newRun() decodedRun { return &plainRun[T]{of: r} }

func (run *plainRun[T]) add(r *rowDecoder, body []byte) error {
	row := new(T)
	if err := run.of.codec.decode(&r.json, body, row); err != nil {
		return err
	}
	if run.of.decoded != nil {
		run.of.decoded(row)
	}
	run.rows = append(run.rows, row)
	return nil
}

// packedRun hashes rows before it packs them, so that a restore never unpacks.
type packedRun[T any] struct {
	of      *packedDescriptor[T]
	rows    []*packed.Row[T]
	sums    rowSums
	scratch T // overwritten by each record; packing copies its strings
}

func (run *packedRun[T]) add(r *rowDecoder, body []byte) error {
	row := &run.scratch
	*row = *new(T)
	err := run.of.codec.decode(&r.json, body, row)
	if err == nil && !r.verifyOnly {
		run.rows = append(run.rows, run.of.pack(row))
		run.of.count(&r.hasher, &run.sums, row, 1)
	}
	return err
}

// rowDecoder holds one worker's reusable state.
type rowDecoder struct {
	json       rowjson.Reader // its strings are valid only until the next row
	verifyOnly bool           // decode rows but do not keep them
	hasher     hasher
}

// decodeRow decodes into an empty row with a fast decoder. It falls back to encoding/json for an unknown field or
// unusual value.
func decodeRow[T any](r *rowjson.Reader, body []byte, row *T, read func(*rowjson.Reader, *T)) error {
	r.Begin(body)
	read(r, row)
	if r.OK() {
		return nil
	}
	*row = *new(T)
	return json.Unmarshal(body, row)
}
