package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"time"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/internal/rowjson"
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

// recordKind identifies a table on disk. The values must never change.
type recordKind byte

const (
	recordEnd       recordKind = 0
	recordNode      recordKind = 1
	recordInstance  recordKind = 2
	recordCheck     recordKind = 3
	recordKey       recordKind = 4
	recordTombstone recordKind = 5
	recordVersion   recordKind = 6

	recordDedup     recordKind = 7
	recordAutopilot recordKind = 8
	recordLineage   recordKind = 9
	recordObserved  recordKind = 10
	recordLevel     recordKind = 11

	recordSession recordKind = 20
	recordDelay   recordKind = 21

	recordCoordinate    recordKind = 50
	recordTransition    recordKind = 30
	recordBrake         recordKind = 31
	recordEvent         recordKind = 40
	recordPreparedQuery recordKind = 41
	recordDatacenters   recordKind = 60
	recordZone          recordKind = 70
	recordTSIGKey       recordKind = 75
	recordDNSRecord     recordKind = 76
	recordZoneKeys      recordKind = 80
)

// tombstoneRecord is a tombstone with its key as bytes.
type tombstoneRecord struct {
	Key   []byte
	Index uint64
}

// delayRecord is a lock delay with its key as bytes.
type delayRecord struct {
	Key   []byte
	Delay time.Duration
	Index uint64
}

// Persist writes every row. [State.Restore] builds an equal state from the output.
func (s *Snapshot) Persist(w io.Writer) error {
	return s.persist(w, func(p *persister) {
		s.persistRegistered(p)
		persistRows[catalog.PreparedQuery](p, &s.queries, recordPreparedQuery, nil)
		persistRows(p, &s.keys, recordKey, func(r *catalog.Pair) any { return rowjson.EncodePair(r) })
		persistRows(p, &s.tombstones, recordTombstone, func(r *tombstone) any { return &tombstoneRecord{[]byte(r.Key), r.Index} })
		persistFast(p, &s.versions, recordVersion, writeVersion)
		persistRows(p, &s.dedup, recordDedup, encodeDedupEntry)
		persistRows[catalog.Session](p, &s.sessions, recordSession, nil)
		persistRows(p, &s.delays, recordDelay, func(d *catalog.LockDelay) any { return &delayRecord{[]byte(d.Key), d.Delay, d.Index} })
		s.persistEnrolment(p)
		s.persistACL(p, true)
		persistRows[dynamic.Key](p, &s.tsigKeys, recordTSIGKey, nil)
		persistRows[dynamic.Record](p, &s.records, recordDNSRecord, nil)
		if s.autopilot != nil {
			p.record(recordAutopilot, s.autopilot)
		}
		if s.datacenters != nil {
			p.record(recordDatacenters, s.datacenters)
		}
		if s.zoneKeys != nil {
			p.record(recordZoneKeys, s.zoneKeys)
		}
		if s.zone != nil {
			p.record(recordZone, s.zone)
		}
		if s.level > 0 {
			p.record(recordLevel, &levelRecord{s.level, s.mixTag, s.origins})
		}
	})
}

// PersistDiscovery writes the rows that followers hold: those that a [ChangeLog] covers, without secrets, and the
// lineage.
func (s *Snapshot) PersistDiscovery(w io.Writer) error {
	return s.persistDiscovery(w, catalog.Level)
}

// persistRegistered writes the rows that followers of every level hold unchanged.
func (s *Snapshot) persistRegistered(p *persister) {
	if (s.lineage != catalog.Lineage{}) {
		p.record(recordLineage, s.lineage)
	}
	persistFast(p, &s.nodes, recordNode, rowjson.WriteNode)
	persistFast(p, &s.instances, recordInstance, rowjson.WriteInstance)
	persistFast(p, &s.checks, recordCheck, rowjson.WriteCheck)
	persistRows[catalog.NodeCoordinate](p, &s.coordinates, recordCoordinate, nil)
	persistRows[catalog.Observation](p, &s.observations, recordObserved, nil)
	persistRows[catalog.HealthTransition](p, &s.transitions, recordTransition, nil)
	persistRows[catalog.Brake](p, &s.brakes, recordBrake, nil)
	persistRows[catalog.Event](p, &s.events, recordEvent, nil)
}

func (s *Snapshot) persist(w io.Writer, rows func(*persister)) error {
	p := &persister{w: w, sum: sha256.New()}
	p.sums, _ = w.(*chunkSummer)
	p.buf.Data = append(make([]byte, 0, 2*persistFlushBytes), persistMagic...)
	p.buf.Data = binary.BigEndian.AppendUint64(p.buf.Data, s.Index)
	if p.sums != nil {
		p.sums.chunk.Head = len(p.buf.Data)
	}
	rows(p)
	if p.sums != nil {
		p.sums.end()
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

func writeVersion(w *rowjson.Writer, v *version) {
	w.Text("Resource", v.Resource)
	w.Uint("Index", v.Index)
}
