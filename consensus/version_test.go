package consensus

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/consensus/disk"
)

// unpack writes the files of an archive to a directory.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(zipped); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, head.Name)
		if head.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			var data []byte
			if data, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(path, data, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// TestDirectoryOfAnOlderVersion opens the data directory of a server at commit 46c727c. It was
// killed with SIGKILL three times while four clients wrote; acked lists the writes that it confirmed.
func TestDirectoryOfAnOlderVersion(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/46c727c.tar.gz", dir)
	cfg := config(filepath.Join(dir, "raft"))
	cfg.ID = readText(t, filepath.Join(dir, "node-id"))
	for range 2 { // the first start adds checksums
		r, st := leader(t, cfg)
		now := st.Snapshot()
		for key := range strings.Lines(readText(t, filepath.Join(dir, "acked"))) {
			key = strings.TrimSpace(key)
			if p, _ := now.Pair(key); p == nil || string(p.Value) != strings.Repeat(key, 20)[:20] {
				t.Fatalf("key %s: %v", key, p)
			}
		}
		put(t, r, "written by this version")
		if v, err := r.store.Backend().Stable.Get([]byte(disk.KeyLostIndex)); v != nil || err != nil {
			t.Errorf("it owes %v, %v", v, err)
		}
		r.Close()
		if sets, err := filepath.Glob(filepath.Join(cfg.Dir, "damaged-*")); len(sets) > 0 || err != nil {
			t.Errorf("set aside: %v, %v", sets, err)
		}
		cfg.Transport = listen()
	}
}
