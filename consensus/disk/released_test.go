package disk

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"muster/catalog/pkg/atomicfile"
)

// Release 0.2.0 wrote these files, with bbolt 1.3.6.
func TestReleasedMetadataKeepsItsBytes(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}

	inDB, err := readDB(filepath.Join(dir, "wal-meta.db"))
	if err != nil {
		t.Fatal(err)
	}
	if term := inDB.Stable["CurrentTerm"]; !bytes.Equal(term, []byte{2, 0, 0, 0, 0, 0, 0, 0}) {
		t.Errorf("the database has the term %v, want 2", term)
	}

	store, err := openMeta(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()

	released := filepath.Join("testdata", metaCopy)
	again := filepath.Join(dir, metaCopy)
	if err := store.writeCopy(atomicfile.Replace); err != nil {
		t.Fatal(err)
	}

	want, err := os.ReadFile(released)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(again); !bytes.Equal(got, want) {
		t.Errorf("the file is written as %q (%v), want %q", got, err, want)
	}
}
