package disk

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/types"
)

// This file lets a server open its data on a full disk, although the libraries want to create files first. On XFS, not
// even an empty file can be created then.

// absentTail stands in for a new segment that did not fit on the disk. The log can be read, and the first append fails as
// it would on any full disk. The segment is created when the log is next opened.
type absentTail struct{ cause error }

// Append implements types.SegmentWriter.
func (t absentTail) Append([]types.LogEntry) error { return t.cause }

// Sealed implements types.SegmentWriter.
func (absentTail) Sealed() (bool, uint64, error) { return false, 0, nil }

// LastIndex implements types.SegmentWriter.
func (absentTail) LastIndex() uint64 { return 0 }

// GetLog implements types.SegmentReader.
func (absentTail) GetLog(uint64) (*types.PooledBuffer, error) { return nil, types.ErrNotFound }

// Close implements io.Closer.
func (absentTail) Close() error { return nil }

const (
	// raftsTestFile is what raft creates and removes in the directory of snapshots, to test its permissions.
	raftsTestFile = "permTest"
	// spareFile is an empty file in that directory, which is kept for that test.
	spareFile = "spare"
)

// prepareRaftsTest gives raft's test a file that exists already. A second name for a file needs no space.
//
// It ignores errors, because raft then creates the file itself, and reports what is wrong.
func prepareRaftsTest(snapshotsDir string) {
	spare := filepath.Join(snapshotsDir, spareFile)
	_ = os.WriteFile(spare, nil, 0o600)
	_ = os.Link(spare, filepath.Join(snapshotsDir, raftsTestFile))
}
