package state

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"muster/catalog"
)

// Restore replaces all rows and the applied index with the output of Persist. It rejects damaged, truncated or foreign
// input before any row changes.
func (s *State) Restore(r io.Reader) error {
	s.batch++
	t := newTables()
	t.batch = s.batch
	index, err := t.readPersisted(r)
	if err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	replaceTables(s, t, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}

// readPersisted reads and verifies a persisted state into empty tables.
func (t *tables) readPersisted(r io.Reader) (index uint64, err error) {
	index, chunks, err := readPersisted(r, newDecoder(false), func(recordKind, []byte) {})
	if err != nil {
		return 0, err
	}
	t.fill(chunks)
	return index, catalog.RequireKnownLevel(t.level)
}

// readPersisted reads and verifies a persisted state. It calls visit for each record before decoding it.
func readPersisted(r io.Reader, d *decoder, visit func(recordKind, []byte)) (index uint64, chunks []*decodeChunk, err error) {
	in := &hashingReader{r: bufio.NewReaderSize(r, 64<<10), sum: sha256.New(), next: make([]byte, 0, 16<<10)}
	head := make([]byte, len(persistMagic)+8)
	if err = in.full(head); err != nil {
		err = fmt.Errorf("header: %w", err)
	} else if !bytes.HasPrefix(head, []byte(persistMagic)) {
		err = fmt.Errorf("header: not a muster catalog, or of another version")
	} else {
		err = in.records(d, visit)
	}
	chunks, bad := d.end()
	if err = cmp.Or(bad, err); err != nil { // report the error that comes first in the stream
		return 0, nil, err
	}
	return binary.BigEndian.Uint64(head[len(persistMagic):]), chunks, nil
}

// records passes all records to the decoder and verifies the end record. It stops early if decoding fails.
func (in *hashingReader) records(d *decoder, visit func(recordKind, []byte)) error {
	for n := uint64(0); !d.failed.Load(); n++ {
		k, err := in.byte()
		if err != nil {
			return fmt.Errorf("row %d: %w", n, err)
		}
		if recordKind(k) == recordEnd {
			return in.end(n)
		}
		size, err := in.size()
		if err == nil {
			body := d.buffer(size)
			if err = in.full(body); err == nil {
				visit(recordKind(k), body)
				d.add(recordKind(k), body)
			}
		}
		if err != nil {
			return fmt.Errorf("row %d: %w", n, err)
		}
	}
	return nil // the decoder holds the error
}

// hashingReader hashes everything that it reads.
type hashingReader struct {
	r    *bufio.Reader
	sum  hash.Hash
	next []byte // read but not hashed yet; one large write is faster than many small ones
}

func (in *hashingReader) add(b []byte) {
	if len(in.next)+len(b) > cap(in.next) {
		in.sum.Write(in.next)
		in.next = in.next[:0]
	}
	if len(b) > cap(in.next) {
		in.sum.Write(b)
		return
	}
	in.next = append(in.next, b...)
}

// total returns the hash of everything read so far.
func (in *hashingReader) total() []byte {
	in.sum.Write(in.next)
	in.next = in.next[:0]
	return in.sum.Sum(nil)
}

func (in *hashingReader) full(b []byte) error {
	if _, err := io.ReadFull(in.r, b); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	in.add(b)
	return nil
}

func (in *hashingReader) byte() (byte, error) {
	var b [1]byte
	err := in.full(b[:])
	return b[0], err
}

// size reads the length of a record.
func (in *hashingReader) size() (int, error) {
	var size [4]byte
	if err := in.full(size[:]); err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxRecordBytes {
		return 0, fmt.Errorf("length %d is over %d", n, maxRecordBytes)
	}
	return int(n), nil
}

// end verifies the row count and the checksum in the end record.
func (in *hashingReader) end(rows uint64) error {
	var count [8]byte
	if err := in.full(count[:]); err != nil {
		return fmt.Errorf("end: %w", err)
	}
	want := in.total()
	got := make([]byte, sha256.Size)
	if err := in.full(got); err != nil {
		return fmt.Errorf("end: %w", err)
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("end: checksum does not match, the data is damaged")
	}
	if n := binary.BigEndian.Uint64(count[:]); n != rows {
		return fmt.Errorf("end: %d rows promised, %d read", n, rows)
	}
	return nil
}

// resRestored is the resource of the last RestoreAt, which counts as a change to every key.
const resRestored = "restored"

// RestoredIndex returns the index of the last [State.RestoreAt], or 0.
func (s *Snapshot) RestoredIndex() uint64 { return s.versionIndex(resRestored) }

// RestoreAt restores an older state as a new change at a raft index that no state has reached. Rows keep their indexes,
// but the applied index and every query index rise to index, so all blocking queries return. The state continues under
// a new lineage. The same bytes at the same index give equal states.
func (s *State) RestoreAt(r io.Reader, index uint64) error {
	return restoreAt(s, r, index, func(t *scalars) { t.lineage = branchLineage(t.lineage, index) })
}

func restoreAt(s *State, r io.Reader, index uint64, name func(*scalars)) error {
	s.batch++
	t := newTables()
	t.batch = s.batch
	was, err := t.readPersisted(r)
	if err == nil && was > index {
		err = fmt.Errorf("its index is %d, past %d", was, index)
	}
	if err != nil {
		return fmt.Errorf("restore catalog: %w", err)
	}
	t.raiseIndexes(index)
	name(&t.scalars)
	t.resetZoneIndex(index)
	replaceTables(s, t, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}

// raiseIndexes sets the index of every resource, including removed ones. The rows are not published yet, so they may be
// modified.
func (t *tables) raiseIndexes(index uint64) {
	t.sums.drop(sumOf(&t.versions))
	for _, r := range []string{
		resNodes, resServiceList, resChecks, resNodeGone, resServiceGone, resTombstoneFloor, resOnceFloor, resBrakes, resSessions, resSessionGone,
		resCoordinates, resCoordinateGone, resQueries, resRestored,
	} {
		if t.version(r) == nil {
			t.versions.put(t.batch, &version{Resource: r})
		}
	}
	for v := range t.versions.rows(byID, nil) {
		v.Index = index
	}
	t.sums.add(sumOf(&t.versions))
}

// Row is one record of a persisted state, as [Inspect] reports it.
type Row struct {
	Kind RowKind
	// Bytes is the record's size in the stream.
	Bytes int
	body  []byte
}

// RowKind is the kind of a persisted row. Only the kinds that callers treat specially have constants.
type RowKind byte

// Kinds of rows that users create.
const (
	RowNode     = RowKind(recordNode)
	RowInstance = RowKind(recordInstance)
	RowCheck    = RowKind(recordCheck)
	RowKey      = RowKind(recordKey)
)

// String returns the kind's display name.
func (k RowKind) String() string {
	if d := schema.byKind[k]; d != nil {
		return d.info().name
	}
	return fmt.Sprintf("kind %d", byte(k))
}

// Key returns the key of a [RowKey] row, or "" for other kinds.
func (r Row) Key() string {
	var pair struct{ Key []byte }
	if r.Kind != RowKey || json.Unmarshal(r.body, &pair) != nil { // Inspect rejects such a row
		return ""
	}
	return string(pair.Key)
}

// Service returns the name of the service of a [RowInstance] row, or "" for other kinds.
func (r Row) Service() string {
	var instance struct{ Name string }
	if r.Kind != RowInstance || json.Unmarshal(r.body, &instance) != nil { // Inspect rejects such a row
		return ""
	}
	return instance.Name
}

// Summary describes a persisted state.
type Summary struct {
	Index  uint64 // raft index of the state
	Level  int    // see [catalog.Level]
	Counts catalog.Counts
}

// Inspect verifies a persisted state without keeping it. It fails for all records that [State.Restore] rejects, and for
// trailing data. If visit is not nil, it is called for each row before the row is verified. A Row is valid only during
// the call.
func Inspect(r io.Reader, visit func(Row)) (Summary, error) {
	var c Summary
	in := bufio.NewReaderSize(r, 64<<10) // large enough that readPersisted reuses it instead of wrapping it
	index, _, err := readPersisted(in, newDecoder(true), func(k recordKind, body []byte) {
		c.add(k, body)
		if visit != nil {
			visit(Row{Kind: RowKind(k), Bytes: 1 + 4 + len(body), body: body})
		}
	})
	if err == nil {
		err = expectEOF(in)
	}
	if err != nil {
		return Summary{}, fmt.Errorf("examine catalog: %w", err)
	}
	c.Index = index
	return c, nil
}

// add takes a record into account.
func (c *Summary) add(k recordKind, body []byte) {
	switch k {
	case recordNode:
		c.Counts.Nodes++
	case recordInstance:
		c.Counts.Instances++
	case recordCheck:
		c.Counts.Checks++
	case recordKey:
		c.Counts.Keys++
	case recordLevel:
		var r levelRecord
		if json.Unmarshal(body, &r) == nil { // otherwise the decoder reports the error
			c.Level = r.Level
		}
	}
}

// expectEOF returns an error unless the input has ended.
func expectEOF(in *bufio.Reader) error {
	switch _, err := in.Peek(1); err {
	case io.EOF:
		return nil
	case nil:
		return errors.New("end: more data follows")
	default:
		return fmt.Errorf("end: %w", err)
	}
}
