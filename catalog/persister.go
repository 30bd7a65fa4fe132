package catalog

import (
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"muster/catalog/internal/rowjson"
)

// persistFlushBytes is roughly how many bytes are hashed and written at a time.
const persistedAtOnce = 64 << 10

// persister writes records. It keeps the first error and writes nothing after it.
type persister struct {
	w     io.Writer
	sum   hash.Hash
	ready rowjson.Writer // buffered output
	rows  uint64
	err   error

	sums *summer // w, if it is a chunkSummer
}

func (p *persister) flush() {
	if p.err == nil {
		p.sum.Write(p.ready.Data)
		_, p.err = p.w.Write(p.ready.Data)
	}
	p.ready.Data = p.ready.Data[:0]
}

func (p *persister) record(k recordKind, row any) {
	p.write(k, func(w *rowjson.Writer) error { return w.Any(row) })
}

// write adds a record whose JSON body appends.
func (p *persister) write(k recordKind, body func(*rowjson.Writer) error) {
	if p.err != nil {
		return
	}
	p.ready.Data = append(p.ready.Data, byte(k), 0, 0, 0, 0) // recordHead
	start := len(p.ready.Data)
	if p.err = body(&p.ready); p.err != nil {
		return
	}
	size := len(p.ready.Data) - start
	if size > maxRecordBytes {
		p.err = fmt.Errorf("row %d has %d bytes, the limit is %d", p.rows, size, maxRecordBytes)
		return
	}
	binary.BigEndian.PutUint32(p.ready.Data[start-4:], uint32(size))
	p.rows++
	if p.sums != nil {
		p.sums.row(p.ready.Data[start-recordHead:])
	}
	if len(p.ready.Data) >= persistedAtOnce {
		p.flush()
	}
}

// fields adds a record whose fields write appends.
func (p *persister) fields(k recordKind, write func(*rowjson.Writer)) {
	p.write(k, func(w *rowjson.Writer) error {
		w.Begin()
		write(w)
		return w.End()
	})
}

// persistFast writes the rows of a table that has a fast encoder.
func persistPlain[T any](p *persister, from rowsOf[T], k recordKind, fields func(*rowjson.Writer, *T)) {
	for row := range from.all() {
		p.fields(k, func(w *rowjson.Writer) { fields(w, row) })
		if p.err != nil {
			return
		}
	}
}

func persistRows[T any](p *persister, from rowsOf[T], k recordKind, wrap func(*T) any) {
	for row := range from.all() {
		if wrap != nil {
			p.record(k, wrap(row))
		} else {
			p.record(k, row)
		}
		if p.err != nil {
			return
		}
	}
}
