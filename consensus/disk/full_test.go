package disk

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// noNewFiles is like a full XFS, on which a segment does not even leave an empty file behind.
type noNewFiles struct{ types.VFS }

func (noNewFiles) Create(string, string, uint64) (types.WritableFile, error) {
	return nil, syscall.ENOSPC
}

func TestALogOpensAlthoughItsLastSegmentCannotBeCreated(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir, "abc")

	for start, cut := range []bool{true, false, false} {
		log, _, err := Open(dir, Options{Files: noNewFiles{walfs.New()}, Logger: hclog.NewNullLogger()})
		if err == nil && cut {
			err = log.DeleteRange(3, 3) // it starts a new segment
		}
		if err != nil {
			t.Fatalf("start %d: %v", start, err)
		}

		if got, err := contents(log); err != nil || got != "ab" || log.MissingFile() != "" {
			t.Errorf("start %d: the log holds %q (%v), and misses %q", start, got, err, log.MissingFile())
		}
		if err := log.StoreLog(&raft.Log{Index: 3, Term: 2}); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("start %d: an append gives %v", start, err)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
	}

	fill(t, dir, "d")
	log, _ := openDir(t, dir)
	defer log.Close()
	if got, err := contents(log); err != nil || got != "abd" {
		t.Errorf("with space, the log holds %q (%v)", got, err)
	}
}
