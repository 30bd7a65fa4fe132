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

// expectReadableByOlderReleases reads a saved copy as 0.9.0 does.
func expectReadableByOlderReleases(t *testing.T, path string, want *state.State) {
	t.Helper()
	got := state.NewFollower()
	if err := got.Restore(bytes.NewReader(rowsIn(t, path))); err != nil {
		t.Fatal(err)
	}
	sameRows(t, got, want)
}

func TestRowsAreCompressedUntilTheAgentStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, largeCopy))
		cfg := Config{File: filepath.Join(t.TempDir(), "view"), Datacenter: "dc1"}
		_, _, stop := following(t, cfg, a)
		time.Sleep(2 * seenInterval)

		afterCrash, _ := loaded(t, cfg)
		sameRows(t, afterCrash.State(), a.state)
		if saved, plain := len(rowsIn(t, cfg.File)), len(rows(t, a.state)); saved > plain/10 {
			t.Errorf("rows of %d bytes take %d on disk", plain, saved)
		}

		stop() // no row has changed since the last save
		expectReadableByOlderReleases(t, cfg.File, a.state)
	})
}

// An agent crashes, starts again while the servers are down, and is then stopped for a rollback.
func TestAStopWithoutServersUnpacksTheRowsAndKeepsTheirAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newServer("a", filled(t, 20))
		running := Config{File: filepath.Join(t.TempDir(), "view"), Datacenter: "dc1"}
		_, _, stop := following(t, running, a)
		time.Sleep(2 * seenInterval)

		crashed := Config{File: filepath.Join(t.TempDir(), "view"), Datacenter: "dc1"}
		if err := os.CopyFS(filepath.Dir(crashed.File), os.DirFS(filepath.Dir(running.File))); err != nil {
			t.Fatal(err)
		}
		stop()
		current := headerOf(t, crashed.File+".seen").Current

		a.down = true
		_, _, stop = following(t, crashed, a)
		time.Sleep(time.Minute)
		stop()

		expectReadableByOlderReleases(t, crashed.File, a.state)
		if got := headerOf(t, crashed.File).Current; !got.Equal(current) {
			t.Errorf("the rows were current at %v, but the file says %v", current, got)
		}
	})
}

func TestDamagedCompressedRowsAreRefused(t *testing.T) {
	want := filled(t, 3)
	var file bytes.Buffer
	header := fileHeader{Datacenter: "dc1", Rows: 1, Index: want.Applied(), compressed: true}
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
