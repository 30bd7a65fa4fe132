package logstore

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/checksum"
)

// commitFile remembers across restarts which entries are committed and when the state was last current. Raft forgets
// both, and applies nothing until a leader sends the commit index.
//
// The file is only a hint. Each update is one small write without fsync, which survives a killed process but not
// necessarily a power loss. If the file is missing, old or damaged, less of the log is replayed at startup. It holds
// two records with one writer each, so neither waits for the other.
type commitFile struct {
	file       *os.File // nil if nothing is persisted
	log        *slog.Logger
	hasApplied atomic.Bool // appliedSlot holds a record
	failing    atomic.Bool // the last write failed and was logged
}

// CommitRecord says that the state held all entries up to a position, and when it was last current.
type CommitRecord struct {
	Position
	CurrentAt time.Time // zero if unknown
}

// Offsets of the two records.
const (
	appliedSlot = 0  // written after each applied batch
	currentSlot = 64 // written periodically, so that an idle server's time advances too
)

const (
	recordMagic = "muster-c\x00\x00\x00\x01" // the last byte is the format version
	recordBytes = len(recordMagic) + 3*8 + checksum.Size
)

// LoadCommitted returns what SaveApplied and SaveCurrent recorded before the last restart. It returns the zero value if
// there is no usable record.
func (s *Store) LoadCommitted() CommitRecord { return s.commits.read() }

// SaveApplied records the last applied entry. It logs errors. Only one goroutine may call it at a time.
func (s *Store) SaveApplied(c CommitRecord) {
	_ = s.watchdog.watch(func() error { return s.commits.save(appliedSlot, c) })
}

// SaveCurrent records a later time at which the state was current, and reports whether it did. It does nothing until
// there is an applied record. It logs errors. Only one goroutine may call it at a time.
func (s *Store) SaveCurrent(c CommitRecord) bool {
	return s.commits.hasApplied.Load() && s.commits.save(currentSlot, c) == nil
}

// openCommitFile opens or creates the file in dir. If dir is empty or the file cannot be opened, nothing is persisted.
func openCommitFile(dir string, log *slog.Logger) *commitFile {
	f := &commitFile{log: log}
	if dir == "" {
		return f
	}
	var err error
	if f.file, err = os.OpenFile(filepath.Join(dir, "committed"), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		f.warnOnce(err)
	}
	return f
}

// read returns the saved record, or the zero value if there is no usable one.
func (f *commitFile) read() CommitRecord {
	if f.file == nil {
		return CommitRecord{}
	}
	var buf [currentSlot + recordBytes]byte
	n, err := f.file.ReadAt(buf[:], 0)
	if n == 0 && errors.Is(err, io.EOF) {
		return CommitRecord{} // a new file
	}
	var applied CommitRecord
	if err == nil || errors.Is(err, io.EOF) {
		applied, err = decodeCommitRecord(buf[appliedSlot:n])
	}
	if err != nil {
		f.log.Warn("file is damaged and not used: until there is a leader, this server may answer from an older state", "file", f.file.Name(), "error", err)
		return CommitRecord{}
	}
	f.hasApplied.Store(true)
	if n <= currentSlot {
		return applied
	}
	seen, err := decodeCommitRecord(buf[currentSlot:n])
	if err == nil && seen.Index <= applied.Index && seen.CurrentAt.After(applied.CurrentAt) {
		applied.CurrentAt = seen.CurrentAt
	}
	return applied
}

// save writes a record. Each slot must have a single writer.
func (f *commitFile) save(slot int64, c CommitRecord) error {
	if f.file == nil {
		return nil
	}
	_, err := f.file.WriteAt(c.encode(), slot)
	if err != nil {
		f.warnOnce(err)
		return err
	}
	f.failing.Store(false)
	if slot == appliedSlot {
		f.hasApplied.Store(true)
	}
	return nil
}

// warnOnce logs the first of consecutive failures.
func (f *commitFile) warnOnce(err error) {
	if !f.failing.Swap(true) {
		f.log.Warn("commit index is not saved: after a restart without a leader, this server may answer from an older state", "error", err)
	}
}

func (f *commitFile) close() error {
	if f == nil || f.file == nil {
		return nil
	}
	return f.file.Close()
}

func (c CommitRecord) encode() []byte {
	b := make([]byte, 0, recordBytes)
	b = append(b, recordMagic...)
	b = binary.BigEndian.AppendUint64(b, c.Index)
	b = binary.BigEndian.AppendUint64(b, c.Term)
	var nanos int64
	if !c.CurrentAt.IsZero() {
		nanos = c.CurrentAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(nanos))
	return checksum.AppendTrailer(b)
}

func decodeCommitRecord(b []byte) (CommitRecord, error) {
	if len(b) < recordBytes || string(b[:len(recordMagic)]) != recordMagic {
		return CommitRecord{}, errors.New("truncated, or written by another version")
	}
	body, err := checksum.CutTrailer(b[:recordBytes])
	if err != nil {
		return CommitRecord{}, err
	}
	number := func(i int) uint64 { return binary.BigEndian.Uint64(body[len(recordMagic)+8*i:]) }
	c := CommitRecord{Position: Position{Index: number(0), Term: number(1)}}
	if nanos := int64(number(2)); nanos != 0 {
		c.CurrentAt = time.Unix(0, nanos)
	}
	return c, nil
}
