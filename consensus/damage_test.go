package consensus

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog/pkg/testwait"
	"muster/catalog/state"
	"muster/consensus/disk"
	"muster/consensus/logstore"
)

// filesBelow are the files in a directory, by their path in it.
func filesBelow(t *testing.T, dir string) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a running server has removed it
		}
		if err == nil && !d.IsDir() {
			path, err = filepath.Rel(dir, path)
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// segmentOf is the first file of the log in a directory.
func segmentOf(t *testing.T, dir string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil || len(all) == 0 {
		t.Fatal(all, err)
	}
	return all[0]
}

// zeroFrom overwrites a file with zeros from a place on.
func zeroFrom(t *testing.T, path string, offset int64) {
	t.Helper()
	info, err := os.Stat(path)
	if err == nil {
		err = errors.Join(os.Truncate(path, offset), os.Truncate(path, info.Size()))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestDamageOfTheOnlyVoter refuses to start with a part of the data, unless somebody has
// decided that. The package disk tests all kinds of damage.
func TestDamageOfTheOnlyVoter(t *testing.T) {
	cfg := config(t.TempDir())
	r, _ := leader(t, cfg)
	put(t, r, keys("a", 50)...)
	r.Close()
	zeroFrom(t, segmentOf(t, cfg.Dir), 4096)
	cfg.Transport = listen()
	if _, err := New(cfg, state.New()); err == nil {
		t.Fatal("the server starts with a part of its data")
	} else if _, ok := errors.AsType[*disk.Damage](err); !ok {
		t.Fatal(err)
	}
	peers := fmt.Appendf(nil, `[{"id": %q, "address": %q}]`, cfg.ID, cfg.Address)
	if err := os.WriteFile(filepath.Join(cfg.Dir, logstore.PeersFile), peers, 0o600); err != nil {
		t.Fatal(err)
	}
	r, st := leader(t, cfg)
	expectKeys(t, st, keys("a", 2)...)
	if p, _ := st.Snapshot().Pair(keys("a", 50)[49]); p != nil {
		t.Error("nothing was damaged")
	}
	put(t, r, "b")
}

// TestDamageOfOneOfThree has a server lose files while the others go on. It comes back with all data.
func TestDamageOfOneOfThree(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, calm)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, "formed")
		written := []string{"formed"}
		defer func() {
			for _, m := range c.members {
				if text := m.log.String(); t.Failed() {
					t.Log(m.cfg.ID, text[max(0, len(text)-5000):])
				}
			}
		}()
		for name, damage := range map[string]func(dir string) error{
			"log cut off":      func(dir string) error { zeroFrom(t, segmentOf(t, dir), 2048); return nil },
			"log gone":         func(dir string) error { return os.Remove(segmentOf(t, dir)) },
			"votes and terms":  func(dir string) error { return os.Truncate(filepath.Join(dir, "wal", "wal-meta.db"), 0) },
			"all of snapshots": func(dir string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) },
		} {
			m := c.others(c.leader())[0]
			names := keys(name, 30)
			c.put(nil, names...)
			c.expect([]*member{m}, names...)
			if err := m.Snapshot(testwait.Context(t)); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(m.Close(), damage(m.cfg.Dir)); err != nil {
				t.Fatal(err)
			}
			c.put([]*member{m}, "without "+name)
			c.start(m)
			written = append(written, append(names, "without "+name)...)
			c.expect([]*member{m}, written...)
		}
	})
}

// A server loses entries that were never committed. Once it has caught up, it votes for a log that is shorter than its old one.
func TestRepairOfUncommittedEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		old := c.strandLeader()
		segment := segmentOf(t, old.cfg.Dir)
		data, err := os.ReadFile(segment)
		if err != nil {
			t.Fatal(err)
		}
		zeroFrom(t, segment, int64(bytes.Index(data, []byte(base64.StdEncoding.EncodeToString([]byte("never/"))))))
		c.put([]*member{old}, "acknowledged")
		c.start(old)
		if !strings.Contains(old.log.String(), "has lost log entries") {
			t.Fatal("the log was not repaired")
		}
		c.expect(c.members, "acknowledged")
		testwait.Until(t, "the lost index to be cleared", func() bool {
			index, err := old.store.Backend().Number(disk.KeyLostIndex)
			return err == nil && index == 0
		})
		gone := c.leader()
		c.stop(gone)
		c.put([]*member{gone}, "after")
		c.expect(c.others(gone), "acknowledged", "after")
	})
}
