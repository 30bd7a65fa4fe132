package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checksum"
)

// segmentFiles opens the log's segments. Every read is verified against the checksum taken when the entry was written
// or scanned at startup. raft-wal verifies nothing on reads, and panics on some damaged entries.
type segmentFiles struct {
	*segment.Filer
	dir       string
	files     types.VFS
	found     map[uint64]run // result of the startup scan, by segment ID
	highWater *highWater

	neverCreated sync.Map // has the IDs of the segments that are listed, although their creation has failed
}

// Create implements types.SegmentFiler.
func (f *segmentFiles) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.Filer.Create(info)
	if err != nil {
		f.neverCreated.Store(info.ID, true)
	}

	if atomicfile.IsFull(err) {
		return absentTail{err}, nil
	}
	if err != nil {
		return nil, err
	}
	return &tailSegment{SegmentWriter: w, info: info, path: f.path(info), highWater: f.highWater}, nil
}

// RecoverTail implements types.SegmentFiler.
func (f *segmentFiles) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.Filer.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	found := f.found[info.ID]
	t := &tailSegment{SegmentWriter: w, info: info, path: f.path(info), highWater: f.highWater, entries: found.entries}
	if want := found.next() - 1; len(found.entries) > 0 && w.LastIndex() != want {
		return nil, errors.Join(fmt.Errorf("%s: last entry is %d, not %d", t.path, w.LastIndex(), want), w.Close())
	}
	return t, nil
}

// Open implements types.SegmentFiler. It ignores the index at the end of a sealed segment. raft-wal 0.4.0 writes none
// when it truncates the end of the log, and then cannot read that segment after a restart (raft-wal issue 31).
func (f *segmentFiles) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	file, err := f.files.OpenReader(f.dir, segment.FileName(info))
	if err != nil {
		return nil, err
	}
	return &sealedSegment{ReadableFile: file, info: info, path: f.path(info), entries: f.found[info.ID].entries}, nil
}

func (f *segmentFiles) path(info types.SegmentInfo) string {
	return filepath.Join(f.dir, segment.FileName(info))
}

// tailSegment is the segment that takes appends.
type tailSegment struct {
	types.SegmentWriter
	info      types.SegmentInfo
	path      string
	highWater *highWater

	mu      sync.RWMutex
	entries []entry
}

// Append implements types.SegmentWriter.
func (t *tailSegment) Append(logs []types.LogEntry) error {
	t.mu.Lock()
	// Discard the remains of a failed append.
	t.entries = t.entries[:logs[0].Index-t.info.BaseIndex]
	for _, l := range logs {
		t.entries = append(t.entries, entry{size: uint32(len(l.Data)), sum: checksum.Sum(l.Data)})
	}
	t.mu.Unlock()
	if err := t.SegmentWriter.Append(logs); err != nil {
		return err
	}
	return t.highWater.set(mark{t.info.ID, logs[len(logs)-1].Index})
}

// GetLog implements types.SegmentReader.
func (t *tailSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	b, err := t.SegmentWriter.GetLog(index)
	if errors.Is(err, types.ErrNotFound) {
		return nil, types.ErrNotFound
	}
	if err != nil {
		return nil, &Damage{File: t.path, Index: index, Cause: err}
	}
	t.mu.RLock()
	want := t.entries[index-t.info.BaseIndex]
	t.mu.RUnlock()
	if checksum.Sum(b.Bs) != want.sum {
		b.Close()
		return nil, &Damage{File: t.path, Index: index, Cause: checksum.ErrMismatch}
	}
	return b, nil
}

// sealedSegment is a read-only segment.
type sealedSegment struct {
	types.ReadableFile
	info    types.SegmentInfo
	path    string
	entries []entry
}

// GetLog implements types.SegmentReader.
func (f *sealedSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	if index < f.info.MinIndex || index > f.info.MaxIndex {
		return nil, types.ErrNotFound
	}
	e := f.entries[index-f.info.BaseIndex]
	b := &types.PooledBuffer{Bs: make([]byte, e.size)}
	if n, err := f.ReadAt(b.Bs, int64(e.offset)); n < len(b.Bs) {
		return nil, &Damage{File: f.path, Offset: int64(e.offset), Index: index, Cause: err}
	}
	if checksum.Sum(b.Bs) != e.sum {
		return nil, &Damage{File: f.path, Offset: int64(e.offset), Index: index, Cause: checksum.ErrMismatch}
	}
	return b, nil
}

// highWater records the last appended entry in a separate file. Without it, a log that lost its last entries would look
// like one whose last write was torn. It is written after each append without fsync, so after a power loss it can be
// behind the log but never ahead.
//
// The mark says that a given segment contained a given entry. That stays true whatever happens to the log later, even
// under an older release, because entries are never removed from a segment file.
type highWater struct {
	mu   sync.Mutex
	file *os.File
	mark mark
}

// mark is a segment ID and the index of its last entry.
type mark struct{ segment, index uint64 }

const (
	highWaterFile = "reach"
	markSize      = 20
)

// openHighWater opens the mark of the log in dir. The mark is zero if the file is missing or damaged.
func openHighWater(dir string, log hclog.Logger) (*highWater, error) {
	path := filepath.Join(dir, highWaterFile)
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	r := &highWater{file: f}
	if r.mark, err = parseMark(old); err != nil && len(old) > 0 {
		log.Warn("damaged file is written again, nothing is lost", "file", path, "error", err)
		return r, f.Truncate(0)
	}
	return r, nil
}

func parseMark(b []byte) (mark, error) {
	if len(b) != markSize || binary.LittleEndian.Uint32(b[16:]) != checksum.Sum(b[:16]) {
		return mark{}, errors.New("the high-water mark is damaged")
	}
	return mark{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}, nil
}

// set records that a segment contains an entry.
func (r *highWater) set(m mark) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var b [markSize]byte
	binary.LittleEndian.PutUint64(b[:], m.segment)
	binary.LittleEndian.PutUint64(b[8:], m.index)
	binary.LittleEndian.PutUint32(b[16:], checksum.Sum(b[:16]))
	if _, err := r.file.WriteAt(b[:], 0); err != nil {
		return fmt.Errorf("write %s: %w", r.file.Name(), err)
	}
	r.mark = m
	return nil
}

// Close syncs and closes the file.
func (r *highWater) Close() error { return errors.Join(r.file.Sync(), r.file.Close()) }
