package disk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/dirglob"
)

// saveSnapshot adds an empty snapshot to a directory.
func saveSnapshot(t *testing.T, dir string, index uint64) {
	t.Helper()
	log, snapshots := openDir(t, dir)

	_, transport := raft.NewInmemTransport("")
	sink, err := snapshots.Create(1, index, 1, members("a"), 1, transport)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestMissingFile(t *testing.T) {
	replaceByCopy := func(path string) error {
		data, err := os.ReadFile(path)
		return errors.Join(err, atomicfile.Replace(path, data))
	}

	for _, tc := range []struct {
		name   string
		files  string
		change func(path string) error
		want   string // the end of the path
	}{
		{"everything is deleted", "*", os.RemoveAll, "wal-meta.db"},
		{"the segments are deleted", "wal/*.wal", os.Remove, ".wal"},
		{"the snapshots are deleted", "snapshots", os.RemoveAll, "state.bin"},
		{"a backup is restored over the database", "wal/wal-meta.db", replaceByCopy, "wal-meta.db"},
		{"only a file that the next start writes again is deleted", "wal/" + metaCopy, os.Remove, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			fill(t, dir, "abc")
			saveSnapshot(t, dir, 2)
			log, _ := openDir(t, dir)
			defer log.Close()
			if got := log.MissingFile(); got != "" {
				t.Fatalf("%s is missing from the start", got)
			}

			paths, err := dirglob.In(filepath.Join(dir, filepath.Dir(tc.files)), filepath.Base(tc.files))
			if err != nil || len(paths) == 0 {
				t.Fatalf("no files match: %v", err)
			}
			for _, path := range paths {
				if err := tc.change(path); err != nil {
					t.Fatal(err)
				}
			}

			if got := log.MissingFile(); !strings.HasSuffix(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("got %q, want a path that ends in %q", got, tc.want)
			}
		})
	}
}
