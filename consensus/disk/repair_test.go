package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	walfs "github.com/hashicorp/raft-wal/fs"
)

// damages lists ways to corrupt a file. Each gets the content without trailing zeros and returns the new content, or
// nil to delete the file.
var damages = []struct {
	name string
	do   func(content []byte) []byte
}{
	{"missing", func([]byte) []byte { return nil }},
	{"emptied", func([]byte) []byte { return []byte{} }},
	{"cut", func(b []byte) []byte { return b[:len(b)/2] }},
	{"end cut", func(b []byte) []byte { return b[:len(b)-1] }},
	{"zeroed", func(b []byte) []byte { return make([]byte, len(b)) }},
	{"page zeroed", func(b []byte) []byte { clear(b[len(b)/2:][:min(4096, len(b)/2)]); return b }},
	{"end zeroed", func(b []byte) []byte { clear(b[len(b)/2:]); return b }},
	{"first byte changed", func(b []byte) []byte { b[0] ^= 4; return b }},
	{"bit flipped", func(b []byte) []byte { b[len(b)/2] ^= 1; return b }},
	{"last bit flipped", func(b []byte) []byte { b[len(b)-1] ^= 1; return b }},
}

// dirImage holds the files of a data directory by path, without their trailing zeros.
type dirImage map[string]fileImage

type fileImage struct {
	content []byte
	size    int
}

func readDir(t *testing.T, dir string) dirImage {
	t.Helper()
	files := dirImage{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		name, _ := filepath.Rel(dir, path)
		files[name] = fileImage{bytes.Clone(bytes.TrimRight(trimZeros(data), "\x00")), len(data)}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// write creates a directory from the image, and applies do to the file named damaged.
func (u dirImage) write(t *testing.T, damaged string, do func([]byte) []byte) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, f := range u {
		path, content, size := filepath.Join(dir, name), f.content, int64(f.size)
		if name == damaged {
			if content = do(bytes.Clone(content)); content == nil {
				continue
			}
			if len(content) != len(f.content) {
				size = int64(len(content))
			}
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// members returns a configuration of voters.
func members(ids ...string) raft.Configuration {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// newDirImage returns a directory with a configuration, 39 more entries, and snapshots at 10 and 20.
func newDirImage(t *testing.T, c raft.Configuration) dirImage {
	t.Helper()
	dir := t.TempDir()
	_, trans := raft.NewInmemTransport("")
	log, snapshots := openDir(t, dir)
	err := errors.Join(log.Set([]byte(KeyID), []byte("a")), log.SetUint64([]byte("CurrentTerm"), 7),
		log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}))
	for i := uint64(2); i <= 40; i++ {
		err = errors.Join(err, log.StoreLog(&raft.Log{Index: i, Term: 1, Data: fmt.Append(nil, "entry ", i)}))
		if i == 10 || i == 20 {
			sink, failed := snapshots.Create(1, i, 1, c, 1, trans)
			if failed != nil {
				t.Fatal(failed)
			}
			_, failed = fmt.Fprint(sink, "state ", i)
			err = errors.Join(err, failed, sink.Close())
		}
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
	return readDir(t, dir)
}

// lastUsableIndex verifies the newest snapshot and the entries after it, and returns the last index.
func lastUsableIndex(log *Log, snapshots *Snapshots) (uint64, error) {
	all, err := snapshots.List()
	if err != nil {
		return 0, err
	}
	at := uint64(0)
	if len(all) > 0 {
		at = all[0].Index
		_, state, err := snapshots.Open(all[0].ID)
		if err != nil {
			return 0, err
		}
		defer state.Close()
		if text, err := io.ReadAll(state); err != nil || string(text) != fmt.Sprint("state ", at) {
			return 0, fmt.Errorf("snapshot %d holds %q, %v", at, text, err)
		}
	}
	end, err := log.LastIndex()
	for ; err == nil && at < end; at++ {
		var l raft.Log
		err = log.GetLog(at+1, &l)
		if err == nil && at > 0 && string(l.Data) != fmt.Sprint("entry ", at+1) {
			err = fmt.Errorf("entry %d holds %q", at+1, l.Data)
		}
	}
	return at, err
}

// Every file is damaged in every way. Only damage in the log after the newest snapshot, at 20, may lose data. The only
// voter is then refused, and one of three voters continues with the rest.
func TestDamage(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	for _, voters := range [][]string{{"a"}, {"a", "b", "c"}} {
		files := newDirImage(t, members(voters...))
		lost := 0
		for name, f := range files {
			if len(voters) > 1 && !strings.HasSuffix(name, ".wal") {
				continue // the number of voters matters only for segments
			}
			if filepath.Base(name) == spareFile {
				continue // it has no content, and each start writes it
			}
			for _, d := range damages {
				t.Run(fmt.Sprint(len(voters), " ", name, " ", d.name), func(t *testing.T) {
					if len(f.content) < 2 {
						t.Skip("the file is empty")
					}
					dir := files.write(t, name, d.do)
					log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()})
					segment := strings.HasSuffix(name, ".wal")
					if damage, ok := errors.AsType[*Damage](err); ok && segment && len(voters) == 1 {
						if damage.File != filepath.Join(dir, name) || damage.Index == 0 || !strings.Contains(err.Error(), "peers.json") {
							t.Error(err)
						}
						lost++
						return
					}
					if err != nil {
						t.Fatal(err)
					}
					defer log.Close()
					end, err := lastUsableIndex(log, snapshots)
					lostIndex, lostErr := log.GetUint64([]byte(KeyLostIndex))
					term, termErr := log.GetUint64([]byte("CurrentTerm"))
					if err := errors.Join(err, lostErr, termErr); err != nil || term != 7 {
						t.Fatalf("term %d, %v", term, err)
					}
					switch {
					case end == 40 && lostIndex == 0:
					case segment && len(voters) > 1 && end >= 20 && end < 40 && lostIndex == 40:
						lost++
					default:
						t.Errorf("it has entries up to %d and lost those up to %d", end, lostIndex)
					}
					if err := log.StoreLog(&raft.Log{Index: end + 1, Term: 8}); err != nil {
						t.Error(err)
					}
				})
			}
		}
		if lost < 5 {
			t.Errorf("%d damages were found in the log", lost)
		}
	}
}

// With AcceptLoss, the only voter opens with what is readable.
func TestAcceptedLoss(t *testing.T) {
	files := newDirImage(t, members("a"))
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func(b []byte) []byte { return b[:len(b)-100] })
	log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger(), AcceptLoss: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	end, err := lastUsableIndex(log, snapshots)
	if lostIndex, _ := log.GetUint64([]byte(KeyLostIndex)); err != nil || end < 30 || end == 40 || lostIndex != 0 {
		t.Errorf("it has entries up to %d and lost those up to %d: %v", end, lostIndex, err)
	}
	if sets, _ := filepath.Glob(filepath.Join(dir, damagedPrefix+"*", "wal", "*.wal")); len(sets) != 1 {
		t.Errorf("set aside: %v", sets)
	}
}

// The start of the log is compacted, so nothing is usable without a snapshot.
func TestBothSnapshotsDamaged(t *testing.T) {
	for _, voters := range [][]string{{"a"}, {"a", "b"}} {
		files := newDirImage(t, members(voters...))
		dir := files.write(t, "", nil)
		log, _ := openDir(t, dir)
		states, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*", stateFile))
		err := errors.Join(log.DeleteRange(1, 9), log.Close())
		for _, path := range states {
			err = errors.Join(err, os.WriteFile(path, nil, 0o600))
		}
		if err != nil || len(states) != 2 {
			t.Fatal(states, err)
		}
		log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()})
		if len(voters) == 1 {
			if err == nil || !strings.Contains(err.Error(), "nothing before that can be read") {
				t.Errorf("Open: %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		end, err := lastUsableIndex(log, snapshots)
		if lostIndex, _ := log.GetUint64([]byte(KeyLostIndex)); err != nil || end != 0 || lostIndex != 40 {
			t.Errorf("it has entries up to %d and lost those up to %d: %v", end, lostIndex, err)
		}
		log.Close()
	}
}

// A log without a high-water mark is truncated within the range that a snapshot covers.
func TestTruncatedLogOfAnOlderVersion(t *testing.T) {
	files := newDirImage(t, members("a"))
	delete(files, "wal/"+highWaterFile)
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func(b []byte) []byte { return b[:len(b)/4] })
	if _, _, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()}); err == nil {
		t.Error("the truncation was not detected")
	}
}

// All entries are lost, but not the snapshot. The log continues after the snapshot's last entry.
func TestEntryBeforeTheLog(t *testing.T) {
	files := newDirImage(t, members("a", "b"))
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func([]byte) []byte { return nil })
	log, _ := openDir(t, dir)
	defer log.Close()
	if err := log.StoreLog(&raft.Log{Index: 21, Term: 1}); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := log.GetLog(21, &l); err != nil || l.Index != 21 || l.Term != 1 {
		t.Errorf("entry 21: %+v, %v", l, err)
	}
	if err := log.GetLog(20, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("entry 20: %v", err)
	}
}

// openDir opens a directory and fails the test on an error.
func openDir(t testing.TB, dir string) (*Log, *Snapshots) {
	t.Helper()
	log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	return log, snapshots
}
