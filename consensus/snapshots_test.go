package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

func TestSnapshotCompactsTheLog(t *testing.T) {
	dir := t.TempDir()
	cfg := config(dir)
	cfg.TrailingLogs = 1
	r, st := leader(t, cfg)
	first := keys("a", 100)
	put(t, r, first...)
	for range 2 { // the second call has nothing new to write
		time.Sleep(time.Millisecond) // snapshot IDs contain the time
		if err := r.Snapshot(testwait.Context(t)); err != nil {
			t.Fatal(err)
		}
	}
	if at, err := r.store.Backend().Log.FirstIndex(); err != nil || at < 100 {
		t.Fatalf("log begins at %d, %v", at, err)
	}
	put(t, r, "b")
	before := dump(t, st)
	expectPrivate(t, dir)
	r.Close()

	cfg.Transport = listen()
	_, st = leader(t, cfg)
	expectKeys(t, st, append(first, "b")...)
	if !bytes.Equal(before, dump(t, st)) {
		t.Error("the state differs after a restart")
	}
}

// expectPrivate checks that only the owner can access anything under dir.
func expectPrivate(t *testing.T, dir string) {
	t.Helper()
	seen := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		want := fs.FileMode(0o600)
		if d.IsDir() {
			want = 0o700
		}
		if info.Mode().Perm() != want {
			t.Errorf("%s has mode %o, want %o", path, info.Mode().Perm(), want)
		}
		seen++
		return nil
	})
	if err != nil || seen < 8 {
		t.Fatalf("%d files seen, %v", seen, err)
	}
}

func TestSnapshotsAreTakenWhenDue(t *testing.T) {
	cfg := config(t.TempDir())
	cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 5*time.Millisecond, 20, 5
	r, _ := leader(t, cfg)
	testwait.Until(t, "log compaction", func() bool {
		put(t, r, keys("a", 10)...)
		first, err := r.store.Backend().Log.FirstIndex()
		return err == nil && first > 50
	})
}

// Overwriting large values must not make the log or the directory grow without bound.
func TestLargeValues(t *testing.T) {
	skipIfShort(t)
	simulate(t, func(t *testing.T) {
		cfg := config(t.TempDir())
		cfg.LogBytes = 4 << 20
		r, st := leader(t, cfg)
		value := make([]byte, catalog.MaxValueBytes)
		const writes = 200
		for i := range writes {
			value[0] = byte(i)
			if _, err := r.Apply(testwait.Context(t), &command.SetKey{Key: fmt.Append(nil, i%4), Value: value}); err != nil {
				t.Fatal(err)
			}
		}
		testwait.Until(t, "log compaction", func() bool { return r.store.Backend().BytesAfter(0) <= 3*cfg.LogBytes })
		testwait.Until(t, "old segments to be deleted", func() bool { return diskUsage(t, cfg.Dir) < 64<<20 })
		before := dump(t, st)
		r.Close()
		cfg.Transport = listen()
		_, st = leader(t, cfg)
		if !bytes.Equal(before, dump(t, st)) {
			t.Error("the state differs after a restart")
		}
	})
}

// diskUsage returns the total size of the files under dir.
func diskUsage(t *testing.T, dir string) int64 {
	t.Helper()
	size := int64(0)
	for _, file := range filesBelow(t, dir) {
		if info, err := os.Stat(filepath.Join(dir, file)); err == nil { // it may be removed meanwhile
			size += info.Size()
		}
	}
	return size
}

func TestUnreadableSnapshot(t *testing.T) {
	for _, tc := range []struct {
		name    string
		damaged int    // how many of the two snapshots, newest first
		wantErr string // "" if the older snapshot and the log suffice
	}{
		{"the newest", 1, ""},
		{"both", 2, "state.bin: the checksum does not match"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			cfg := config(dir)
			cfg.TrailingLogs = 1
			r, _ := leader(t, cfg)
			for _, k := range []string{"a", "b", "c"} {
				put(t, r, keys(k, 20)...)
				if err := r.Snapshot(testwait.Context(t)); err != nil {
					t.Fatal(err)
				}
			}
			newest, err := r.store.Backend().Snapshots.List()
			if err != nil || len(newest) != 2 {
				t.Fatalf("%d snapshots, %v", len(newest), err)
			}
			r.Close()
			for _, s := range newest[:tc.damaged] {
				if err := os.WriteFile(filepath.Join(dir, "snapshots", s.ID, "state.bin"), []byte("rubbish"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			cfg.Transport = listen()
			if tc.wantErr == "" {
				_, st := leader(t, cfg)
				expectKeys(t, st, slices.Concat(keys("a", 20), keys("b", 20), keys("c", 20))...)
				return
			}
			if _, err = New(cfg, state.New()); err == nil || !strings.Contains(err.Error(), tc.wantErr) {
				t.Fatalf("New: %v", err)
			}
		})
	}
}

func TestSnapshotsDirectoryIsRecreated(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	put(t, r, "a")
	path := filepath.Join(cfg.Dir, "snapshots")
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	if err := r.Snapshot(testwait.Context(t)); err != nil {
		t.Fatal(err)
	}
	if all, err := r.store.Backend().Snapshots.List(); len(all) != 1 {
		t.Errorf("%d snapshots, %v", len(all), err)
	}
	expectPrivate(t, cfg.Dir)
}

func TestUnfinishedSnapshotIsRemoved(t *testing.T) {
	cfg := config(t.TempDir())
	left := filepath.Join(cfg.Dir, "snapshots", "2-100-1700000000000.tmp")
	if err := os.MkdirAll(left, 0o700); err != nil {
		t.Fatal(err)
	}
	leader(t, cfg)
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("still there: %v", err)
	}
}
