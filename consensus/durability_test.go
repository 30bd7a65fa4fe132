package consensus

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog/state"
	"muster/consensus/disk"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// crashDir is the environment variable that makes the test binary run writeUntilKilled.
const crashDir = "MUSTER_TEST_CRASH_DIR"

// writeUntilKilled opens a replica in dir and prints each key it has written, once acknowledged.
func writeUntilKilled(dir string) int {
	fail := func(err error) int { fmt.Fprintln(os.Stderr, err); return 1 }
	ln := listen()
	r, err := New(Config{
		Dir: dir, ID: nodeID, Address: ln.Addr().String(), Transport: ln, Bootstrap: true, DiskTimeout: testwait.Timeout,
		SnapshotInterval: 20 * time.Millisecond, SnapshotThreshold: 100, TrailingLogs: 50, // so that kills hit snapshots too
	}, state.New())
	if err != nil {
		return fail(err)
	}
	if err := r.Start(); err != nil {
		return fail(err)
	}
	<-r.Leading()
	var work sync.WaitGroup
	for w := range 4 {
		work.Go(func() {
			for i := 0; ; i++ {
				k := fmt.Sprintf("%d/%d/%d", os.Getpid(), w, i)
				if _, err := r.Apply(context.Background(), set(k)); err != nil {
					fail(err)
					return
				}
				fmt.Println(k)
			}
		})
	}
	work.Wait()
	return 1
}

func TestKilledUnderLoad(t *testing.T) {
	skipIfShort(t)
	dir := t.TempDir()
	var acked []string
	for round := range 3 {
		fresh := killWriter(t, dir, 200+300*round)
		acked = append(acked, fresh...)
		r, st := leader(t, config(dir))
		expectKeys(t, st, acked...)
		t.Logf("round %d: killed after %d acknowledged writes, all %d of all rounds are there", round, len(fresh), len(acked))
		r.Close()
	}
}

// killWriter starts a writer process, kills it with SIGKILL after some acknowledgements, and returns all acknowledged
// keys.
func killWriter(t *testing.T, dir string, after int) []string {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), crashDir+"="+dir)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	alarm := time.AfterFunc(testwait.Timeout, func() { cmd.Process.Kill() })
	defer alarm.Stop()
	var acked []string
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			break // an unterminated line was cut off by the kill
		}
		if acked = append(acked, strings.TrimSpace(line)); len(acked) == after {
			cmd.Process.Kill()
		}
	}
	cmd.Wait()
	if len(acked) < after {
		t.Fatalf("the writer acknowledged %d writes, %d wanted: %s", len(acked), after, stderr.String())
	}
	return acked
}

// filesBelow returns the relative paths of all files under dir.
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

// segmentOf returns the path of the first log segment in dir.
func segmentOf(t *testing.T, dir string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil || len(all) == 0 {
		t.Fatal(all, err)
	}
	return all[0]
}

// zeroFrom overwrites a file with zeros from offset to its end.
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

// The only voter refuses to start with partial data unless peers.json accepts the loss. Package disk tests all kinds of
// damage.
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

// A server that loses files while the others keep running gets all data back.
func TestDamageOfOneOfThree(t *testing.T) {
	skipIfShort(t)
	simulate(t, func(t *testing.T) {
		c := newCluster(t, stableLeader)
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

// A server loses entries that were never committed. Once it has caught up, it must vote for a log shorter than its old
// one.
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

// The archive is the data directory of a server of level 0. It was killed with SIGKILL three times while four
// clients wrote. The file acked lists the acknowledged keys.
func TestDirectoryOfAnOlderVersion(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/level0.tar.gz", dir)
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
			t.Errorf("the lost index is %v, %v", v, err)
		}
		r.Close()
		if sets, err := filepath.Glob(filepath.Join(cfg.Dir, "damaged-*")); len(sets) > 0 || err != nil {
			t.Errorf("set aside: %v, %v", sets, err)
		}
		cfg.Transport = listen()
	}
}
