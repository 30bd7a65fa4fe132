package catalog

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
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
	s.replace(t, index, func() { s.watches.notifyAll(t.batch) })
	return nil
}

// readPersisted reads and verifies a persisted state into empty tables.
func (t *tables) readPersisted(r io.Reader) (index uint64, err error) {
	index, chunks, err := readPersisted(r, newDecoder(false), func(recordKind, []byte) {})
	if err == nil {
		t.fill(chunks)
	}
	return index, err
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
