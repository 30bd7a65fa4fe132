package view

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
)

// rowsIn returns the bytes after the header of a saved copy.
func rowsIn(t *testing.T, path string) []byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	_, headerErr := readHeader(f)
	saved, err := io.ReadAll(f)
	if err := errors.Join(headerErr, err); err != nil {
		t.Fatal(err)
	}
	return saved
}

func TestRowsAreCompressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, largeCopy))
		cfg := Config{File: filepath.Join(t.TempDir(), "view"), Datacenter: "dc1"}
		_, _, stop := following(t, cfg, a)
		defer stop()
		time.Sleep(2 * seenInterval)

		afterCrash, _ := loaded(t, cfg)
		sameRows(t, afterCrash.State(), a.state)
		if saved, plain := len(rowsIn(t, cfg.File)), len(rows(t, a.state)); saved > plain/10 {
			t.Errorf("rows of %d bytes take %d on disk", plain, saved)
		}
	})
}

// Releases up to 0.10.0 leave plain rows behind when they stop.
func TestPlainRowsAreRead(t *testing.T) {
	want := filled(t, 3)
	var file bytes.Buffer
	header := fileHeader{Datacenter: "dc1", Rows: 1, Index: want.Applied()}
	if err := errors.Join(header.write(&file), want.Snapshot().PersistDiscovery(&file)); err != nil {
		t.Fatal(err)
	}

	got := state.NewFollower()
	if _, err := readCopy(&file, "dc1", got); err != nil {
		t.Fatal(err)
	}
	sameRows(t, got, want)
}

func TestDamagedCompressedRowsAreRefused(t *testing.T) {
	want := filled(t, 3)
	var file bytes.Buffer
	header := fileHeader{Datacenter: "dc1", Rows: 1, Index: want.Applied()}
	if _, err := writeCopy(&file, header, want.Snapshot()); err != nil {
		t.Fatal(err)
	}

	for i := range file.Len() {
		flipped := bytes.Clone(file.Bytes())
		flipped[i] ^= 0x41

		for what, data := range map[string][]byte{"flipped": flipped, "cut": file.Bytes()[:i]} {
			got := state.NewFollower()
			_, err := readCopy(bytes.NewReader(data), "dc1", got)
			if err == nil { // a few bytes of the stream do not affect the rows
				sameRows(t, got, want)
			} else if !errors.Is(err, errDamaged) {
				t.Fatalf("%s at byte %d: %v", what, i, err)
			}
		}
	}
}
