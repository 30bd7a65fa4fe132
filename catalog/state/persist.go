package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
	"muster/catalog/internal/rowstream"
)

// A persisted state has a header (magic, format version, raft index), one record per row, and an end record. A record
// is a kind byte, a length and JSON. The end record holds the row count and the SHA-256 of all preceding bytes.
const (
	persistMagic = "muster\x00\x01" // the last byte is the format version
	recordHead   = 1 + 4            // kind and length
	// maxRecordBytes applies to writer and reader. It keeps a damaged length from exhausting memory, and exceeds any
	// row that commands of [command.MaxCommandBytes] can build together.
	maxRecordBytes = 64 << 20
)

// Persist writes every row. [State.Restore] builds an equal state from the output.
func (s *Snapshot) Persist(w io.Writer) error {
	rows := tablesOf(s)
	return s.persist(w, func(p *persister) {
		for _, d := range schema.all {
			d.persist(p, rows, serversOnly)
		}
	})
}

// PersistDiscovery writes the rows that followers hold: those that a [ChangeLog] covers, without secrets, and the
// lineage.
func (s *Snapshot) PersistDiscovery(w io.Writer) error {
	return s.PersistDiscoveryFor(w, catalog.Level)
}

// PersistDiscoveryFor is [Snapshot.PersistDiscovery] for a follower of the given level. Unlike in a server's snapshot, the
// indexes come last.
func (s *Snapshot) PersistDiscoveryFor(w io.Writer, level int) error {
	reader := followersOf(level)
	return s.persist(w, func(p *persister) {
		for _, d := range schema.all {
			if d.info().audience <= reader && d.info().kind != recordVersion {
				d.persist(p, tablesOf(s), reader)
			}
		}
		schema.byKind[recordVersion].persist(p, tablesOf(s), reader)
	})
}

func (s *Snapshot) persist(w io.Writer, rows func(*persister)) error {
	p := &persister{w: w, sum: sha256.New()}
	p.sums, _ = w.(*rowstream.Summer)
	p.buf.Data = append(make([]byte, 0, 2*persistFlushBytes), persistMagic...)
	p.buf.Data = binary.BigEndian.AppendUint64(p.buf.Data, s.Index)
	if p.sums != nil {
		p.sums.Head(len(p.buf.Data))
	}
	rows(p)
	if p.sums != nil {
		p.sums.EndRange()
	}
	p.buf.Data = binary.BigEndian.AppendUint64(append(p.buf.Data, byte(recordEnd)), p.rows)
	p.flush()
	p.buf.Data = p.sum.Sum(p.buf.Data)
	p.flush()
	if p.err != nil {
		return fmt.Errorf("persist catalog: %w", p.err)
	}
	return nil
}

// persistFlushBytes is roughly how many bytes are hashed and written at a time.
const persistFlushBytes = 64 << 10

// persister writes records. It keeps the first error and writes nothing after it.
type persister struct {
	w    io.Writer
	sum  hash.Hash
	buf  rowjson.Writer // buffered output
	rows uint64
	err  error

	sums *rowstream.Summer // w, if it is a rowstream.Summer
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

// raw adds a record that is encoded already.
func (p *persister) raw(k recordKind, body []byte) {
	p.write(k, func(w *rowjson.Writer) error {
		w.Data = append(w.Data, body...)
		return nil
	})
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
		p.sums.Row(p.buf.Data[start-recordHead:])
	}
	if len(p.buf.Data) >= persistFlushBytes {
		p.flush()
	}
}
