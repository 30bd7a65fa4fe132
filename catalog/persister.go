package catalog

import (
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"muster/catalog/internal/rowjson"
)

// persistFlushBytes is roughly how many bytes are hashed and written at a time.
const persistFlushBytes = 64 << 10

// persister writes records. It keeps the first error and writes nothing after it.
type persister struct {
	w    io.Writer
	sum  hash.Hash
	buf  rowjson.Writer // buffered output
	rows uint64
	err  error

	sums *chunkSummer // w, if it is a chunkSummer
}

func (p *persister) flush() {
	if p.err == nil {
		p.sum.Write(p.buf.Data)
		_, p.err = p.w.Write(p.buf.Data)
	}
	p.buf.Data = p.buf.Data[:0]
}

func (p *persister) record(k recordKind, row any) {
	p.write(k, func(w *rowjson.Writer) error { return w.Any(row) })
}

// write adds a record whose JSON body appends.
func (p *persister) write(k recordKind, body func(*rowjson.Writer) error) {
	if p.err != nil {
		return
	}
	p.buf.Data = append(p.buf.Data, byte(k), 0, 0, 0, 0) // recordHead
	start := len(p.buf.Data)
	if p.err = body(&p.buf); p.err != nil {
		return
	}
	size := len(p.buf.Data) - start
	if size > maxRecordBytes {
		p.err = fmt.Errorf("row %d has %d bytes, the limit is %d", p.rows, size, maxRecordBytes)
		return
	}
	binary.BigEndian.PutUint32(p.buf.Data[start-4:], uint32(size))
	p.rows++
	if p.sums != nil {
		p.sums.row(p.buf.Data[start-recordHead:])
	}
	if len(p.buf.Data) >= persistFlushBytes {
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
func persistFast[T any](p *persister, from anyTable[T], k recordKind, fields func(*rowjson.Writer, *T)) {
	for row := range from.all() {
		p.fields(k, func(w *rowjson.Writer) { fields(w, row) })
		if p.err != nil {
			return
		}
	}
}

func persistRows[T any](p *persister, from anyTable[T], k recordKind, wrap func(*T) any) {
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
