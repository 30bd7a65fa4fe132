package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/atomicfile"
)

// segmentBytes is the size a log file is made with. A smaller one is sealed and
// replaced more often, a larger one is disk space that an idle agent holds.
const segmentBytes = 16 << 20

// Log is the raft log on disk, with raft's stable store beside it.
type Log struct {
	*wal.WAL
	meta  *metaStore
	reach *reach
	files *privateFiles
	Sizes
	recent    recent
	snapshots *Snapshots // may be nil
}

// checked is a log whose files were checked, and that is not open yet.
type checked struct {
	inspector
	findings
	meta  *metaStore
	reach *reach
}

// check opens or makes the files of a log and reads all of them.
func check(dir string, files types.VFS, logger hclog.Logger) (c checked, err error) {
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
	if c.reach, err = openReach(dir, logger); err != nil {
		return c, err
	}
	c.inspector = inspector{dir: dir, files: files, mark: c.reach.mark, log: logger}
	c.findings, err = c.inspect(c.meta.facts.State.Segments)
	return c, err
}

// close closes the files. It may be called again.
func (c *checked) close() error {
	err := c.meta.Close()
	if c.reach != nil {
		err = errors.Join(err, c.reach.Close())
		c.reach = nil
	}
	return err
}

// open opens a log without damage.
func (c checked) open() (*Log, error) {
	if c.tail.index > 0 && c.tail != c.reach.mark {
		if err := c.reach.set(c.tail); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	if c.full != nil {
		if err := c.seal(*c.full); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	private := &privateFiles{VFS: c.inspector.files}
	log, err := wal.Open(c.dir,
		wal.WithMetaStore(c.meta),
		wal.WithSegmentFiler(&segmentFiles{
			Filer: segment.NewFiler(c.dir, private), dir: c.dir, files: private, found: c.runs, reach: c.reach,
		}),
		wal.WithSegmentSize(segmentBytes),
		wal.WithLogger(c.log))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("raft log %s: %w", c.dir, err), c.close())
	}
	l := &Log{WAL: log, meta: c.meta, reach: c.reach, files: private}
	for _, p := range c.pieces {
		for i, e := range p.entries {
			l.add(p.first+uint64(i), int(e.size))
		}
	}
	return l, nil
}

// seal does what the wal does after an append that fills a segment: it begins another. A
// crash before that leaves a log that the wal, up to version 0.4.0, cannot write to.
func (c *checked) seal(full types.SegmentInfo) error {
	s := c.meta.facts.State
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
func (l *Log) Close() error { return errors.Join(l.WAL.Close(), l.meta.Close(), l.reach.Close()) }

// GetLog implements raft.LogStore. When the log begins right after a snapshot, the last entry in
// that is given without its content: a follower compares its term with what the leader sends.
// Raft, up to version 1.8.0, would refuse entries that the leader sends twice, for ever.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	if l.recent.get(index, log) {
		return nil
	}
	first, err := l.FirstIndex()
	switch {
	case err != nil:
	case index < first: // the wal still returns entries that were removed from the start of its last segment
		err = raft.ErrLogNotFound
	default:
		err = l.WAL.GetLog(index, log)
	}
	if !errors.Is(err, raft.ErrLogNotFound) || l.snapshots == nil {
		return err
	}
	// The first entry of all is the only one that a leader sends without looking at the one before.
	if last := l.snapshots.newest.Load(); last != nil && last.index == index && index > 1 {
		*log = raft.Log{Index: index, Term: last.term, Type: raft.LogNoop}
		return nil
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It adds the cause to an error: when there is no
// room for the next segment the wal says so in its log only, and fails the next append
// because it has no segment.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	err := l.WAL.StoreLogs(logs)
	if cause := l.files.failure.Load(); err != nil && cause != nil && !errors.Is(err, *cause) {
		return fmt.Errorf("%w: %w", err, *cause)
	}
	if err != nil {
		return err
	}
	l.recent.add(logs)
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
	return l.Set([]byte(keyMembers), membersNote(members.Index, members.Data))
}

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(first, last uint64) error {
	l.recent.clear()
	if err := l.WAL.DeleteRange(first, last); err != nil {
		return err
	}
	l.remove(first, last)
	return nil
}

// privateFiles gives the log's files to their owner alone, and remembers why one could not be made.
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
		f.Close() // the error to tell is the first
	}
	err = fmt.Errorf("make log file %s: %w", name, err)
	p.failure.Store(&err)
	return nil, err
}
