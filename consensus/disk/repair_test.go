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

// damages are what happens to files. Each gets the content without the zeros that a log
// file ends with, and returns what is there afterwards; nil: the file is gone.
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

// used is a directory in use: its files by path, without the zeros at their end.
type used map[string]usedFile

type usedFile struct {
	content []byte
	size    int
}

func readDir(t *testing.T, dir string) used {
	t.Helper()
	files := used{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		name, _ := filepath.Rel(dir, path)
		files[name] = usedFile{bytes.Clone(bytes.TrimRight(trimZeros(data), "\x00")), len(data)}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// write makes a directory of the files, one of which is damaged.
func (u used) write(t *testing.T, damaged string, do func([]byte) []byte) (dir string) {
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

// members is a configuration of voters.
func members(ids ...string) raft.Configuration {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// use makes a directory with a configuration, 39 entries, and snapshots at 10 and 20.
func use(t *testing.T, c raft.Configuration) used {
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

// last returns the last entry that a server can build its state up to. It finds that
// everything before it is there and right.
func last(log *Log, snapshots *Snapshots) (uint64, error) {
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

// TestDamage damages each file of a server, in each way. Only damage in the log behind the
// newest snapshot, at 20, may cost anything. The only voter is then refused; one of three goes on without it.
func TestDamage(t *testing.T) {
	for _, voters := range [][]string{{"a"}, {"a", "b", "c"}} {
		files := use(t, members(voters...))
		lost := 0
		for name, f := range files {
			if len(voters) > 1 && !strings.HasSuffix(name, ".wal") {
				continue // who else votes makes no difference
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
					end, err := last(log, snapshots)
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
						t.Errorf("it has entries up to %d and owes those up to %d", end, lostIndex)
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

// TestAcceptedLoss opens the only voter of a cluster with what is left.
func TestAcceptedLoss(t *testing.T) {
	files := use(t, members("a"))
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func(b []byte) []byte { return b[:len(b)-100] })
	log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger(), AcceptLoss: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	end, err := last(log, snapshots)
	if lostIndex, _ := log.GetUint64([]byte(KeyLostIndex)); err != nil || end < 30 || end == 40 || lostIndex != 0 {
		t.Errorf("it has entries up to %d and owes those up to %d: %v", end, lostIndex, err)
	}
	if sets, _ := filepath.Glob(filepath.Join(dir, damagedPrefix+"*", "wal", "*.wal")); len(sets) != 1 {
		t.Errorf("set aside: %v", sets)
	}
}

// TestBothSnapshotsDamaged leaves nothing to begin with, as the log begins after them.
func TestBothSnapshotsDamaged(t *testing.T) {
	for _, voters := range [][]string{{"a"}, {"a", "b"}} {
		files := use(t, members(voters...))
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
		end, err := last(log, snapshots)
		if lostIndex, _ := log.GetUint64([]byte(KeyLostIndex)); err != nil || end != 0 || lostIndex != 40 {
			t.Errorf("it has entries up to %d and owes those up to %d: %v", end, lostIndex, err)
		}
		log.Close()
	}
}

// TestCutLogOfAnOlderVersion cuts a log that nothing tells the length of, within what a snapshot covers.
func TestCutLogOfAnOlderVersion(t *testing.T) {
	files := use(t, members("a"))
	delete(files, "wal/"+highWaterFile)
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func(b []byte) []byte { return b[:len(b)/4] })
	if _, _, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()}); err == nil {
		t.Error("nothing is said of the rest")
	}
}

// TestEntryBeforeTheLog loses all entries but not the snapshot that covers them. A leader that
// sends what follows names the last of them.
func TestEntryBeforeTheLog(t *testing.T) {
	files := use(t, members("a", "b"))
	dir := files.write(t, "wal/00000000000000000001-0000000000000000.wal", func([]byte) []byte { return nil })
	log, _ := openDir(t, dir)
	defer log.Close()
	if err := log.StoreLog(&raft.Log{Index: 21, Term: 1}); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := log.GetLog(20, &l); err != nil || l.Index != 20 || l.Term != 1 {
		t.Errorf("entry 20: %+v, %v", l, err)
	}
	if err := log.GetLog(19, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("entry 19: %v", err)
	}
}

// openDir opens a directory that must be in order.
func openDir(t testing.TB, dir string) (*Log, *Snapshots) {
	t.Helper()
	log, snapshots, err := Open(dir, Options{Files: walfs.New(), Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	return log, snapshots
}
