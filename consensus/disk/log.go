package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/atomicfile"
)

// segmentBytes is the preallocated size of a segment. Smaller segments rotate more often, and larger ones waste disk
// space on an idle server.
const segmentBytes = 16 << 20

// Log is the raft log and stable store on disk.
type Log struct {
	*wal.WAL
	meta      *metaStore
	highWater *highWater
	files     *privateFiles
	segments  *segmentFiles
	Sizes
	cache     entryCache
	snapshots *Snapshots // may be nil
}

// checkedLog is a log whose files are verified but not yet opened by raft-wal.
type checkedLog struct {
	inspector
	scanReport
	meta      *metaStore
	highWater *highWater
}

// check opens or creates the files of a log and verifies all of them.
func check(dir string, files types.VFS, logger hclog.Logger) (c checkedLog, err error) {
	if err := PrivateDir(dir); err != nil {
		return c, err
	}
	if err := atomicfile.Sweep(dir); err != nil {
		return c, err
	}
	if c.meta, err = openMeta(dir, logger); err != nil {
		return c, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close())
		}
	}()
	if c.highWater, err = openHighWater(dir, logger); err != nil {
		return c, err
	}
	c.inspector = inspector{dir: dir, files: files, mark: c.highWater.mark, log: logger}
	c.scanReport, err = c.inspect(c.meta.data.State.Segments)
	return c, err
}

// close closes the files. It is idempotent.
func (c *checkedLog) close() error {
	err := c.meta.Close()
	if c.highWater != nil {
		err = errors.Join(err, c.highWater.Close())
		c.highWater = nil
	}
	return err
}

// open opens an undamaged log.
func (c checkedLog) open() (*Log, error) {
	if c.tail.index > 0 && c.tail != c.highWater.mark {
		if err := c.highWater.set(c.tail); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	if c.full != nil {
		if err := c.seal(*c.full); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	private := &privateFiles{VFS: c.inspector.files}
	segments := &segmentFiles{Filer: segment.NewFiler(c.dir, private), dir: c.dir, files: private, found: c.runs, highWater: c.highWater}
	log, err := wal.Open(c.dir,
		wal.WithMetaStore(c.meta),
		wal.WithSegmentFiler(segments),
		wal.WithSegmentSize(segmentBytes),
		wal.WithLogger(c.log))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("raft log %s: %w", c.dir, err), c.close())
	}
	l := &Log{WAL: log, meta: c.meta, highWater: c.highWater, files: private, segments: segments}
	for _, p := range c.pieces {
		for i, e := range p.entries {
			l.add(p.first+uint64(i), int(e.size))
		}
	}
	return l, nil
}

// seal seals a full segment and adds the next, as raft-wal does after the append that fills it. If a crash prevents
// that, raft-wal 0.4.0 can never write to the log again.
func (c *checkedLog) seal(full types.SegmentInfo) error {
	s := c.meta.data.State
	full.SealTime = time.Now()
	segments := append([]types.SegmentInfo(nil), s.Segments[:len(s.Segments)-1]...)
	s.Segments = append(segments, full, types.SegmentInfo{
		ID: s.NextSegmentID, BaseIndex: full.MaxIndex + 1, MinIndex: full.MaxIndex + 1,
		SizeLimit: segmentBytes, Codec: full.Codec, CreateTime: full.SealTime,
	})
	s.NextSegmentID++
	return c.meta.CommitState(s)
}

// Close closes the log and the stable store.
func (l *Log) Close() error { return errors.Join(l.WAL.Close(), l.meta.Close(), l.highWater.Close()) }

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	if l.cache.get(index, log) {
		return nil
	}

	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	if index < first { // raft-wal still returns entries removed from the start of its last segment
		return raft.ErrLogNotFound
	}
	return l.WAL.GetLog(index, log)
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It adds the root cause to an error. When raft-wal cannot create the next segment,
// it only logs why, and the next append fails for lack of a segment.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	err := l.WAL.StoreLogs(logs)
	if cause := l.files.failure.Load(); err != nil && cause != nil && !errors.Is(err, *cause) {
		return fmt.Errorf("%w: %w", err, *cause)
	}
	if err != nil {
		return err
	}
	l.cache.add(logs)
	var members *raft.Log
	for _, e := range logs {
		l.add(e.Index, len(e.Data))
		if e.Type == raft.LogConfiguration {
			members = e
		}
	}
	if members == nil {
		return nil
	}
	return l.Set([]byte(keyMembers), encodeMembers(members.Index, members.Data))
}

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(first, last uint64) error {
	l.cache.clear()
	if err := l.WAL.DeleteRange(first, last); err != nil {
		return err
	}
	l.remove(first, last)
	return nil
}

// privateFiles creates segments that only their owner can read, and remembers the last error in creating one.
type privateFiles struct {
	types.VFS
	failure atomic.Pointer[error]
}

// Create implements types.VFS.
func (p *privateFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := p.VFS.Create(dir, name, size)
	if err == nil {
		if err = ownerOnly(filepath.Join(dir, name)); err == nil {
			return f, nil
		}
		f.Close() // the first error is the one to report
	}
	err = fmt.Errorf("make log file %s: %w", name, err)
	p.failure.Store(&err)
	return nil, err
}

const (
	// recentEntries is how many entries are cached. Raft reads each entry soon after writing it, once per follower and
	// once to apply it.
	recentEntries = 256
	// recentBytes is the size of the largest cached entry. [raft.LogCache] has no such limit.
	recentBytes = 4 << 10
)

// entryCache holds the newest small log entries.
type entryCache struct {
	mu      sync.RWMutex
	entries [recentEntries]raft.Log // ring buffer, by index modulo its size
}

func (r *entryCache) add(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		slot := &r.entries[l.Index%recentEntries]
		if *slot = (raft.Log{}); len(l.Data)+len(l.Extensions) <= recentBytes {
			*slot = *l
		}
	}
}

func (r *entryCache) get(index uint64, l *raft.Log) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	slot := &r.entries[index%recentEntries]
	if slot.Index != index || index == 0 {
		return false
	}
	*l = *slot
	return true
}

func (r *entryCache) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.entries[:])
}
