package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/testwait"
	"muster/catalog/state"
	"muster/consensus/logstore"
)

// brokenDisk is a file system whose fsync fails once it has been told to, and
// then works again, as a kernel's does that has dropped the dirty pages. Told that
// it is full it takes no more bytes.
type brokenDisk struct {
	types.VFS
	fail atomic.Bool // the next fsync
	full atomic.Bool // no new log file has room
	torn atomic.Bool // writes to a log file are cut short
	shut atomic.Bool // the log cannot be opened
}

func (d *brokenDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	if err == nil && d.full.Load() { // the file itself is there
		f.Close()
		return nil, errors.Join(syscall.ENOSPC, os.Truncate(filepath.Join(dir, name), 0))
	}
	return brokenFile{f, d}, err
}

func (d *brokenDisk) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	return brokenFile{f, d}, err
}

type brokenFile struct {
	types.WritableFile
	disk *brokenDisk
}

func (f brokenFile) WriteAt(b []byte, at int64) (int, error) {
	if f.disk.torn.Load() {
		n, err := f.WritableFile.WriteAt(b[:len(b)/2], at)
		return n, errors.Join(syscall.ENOSPC, err)
	}
	return f.WritableFile.WriteAt(b, at)
}

func (f brokenFile) Sync() error {
	if f.disk.fail.CompareAndSwap(true, false) {
		return syscall.EIO
	}
	return f.WritableFile.Sync()
}

// onDisk opens a replica on a file system that the test may break.
func onDisk(t *testing.T, cfg Config, disk *brokenDisk) (*Replica, *state.State) {
	t.Helper()
	st := state.New()
	r, err := open(cfg, st, func(logger hclog.Logger) (*logstore.Backend, error) {
		if disk.shut.Load() {
			return nil, syscall.ENOSPC
		}
		return logstore.OpenDiskBackend(cfg.Dir, disk, logger)
	})
	if err != nil {
		t.Fatal(err)
	}
	return run(t, r), st
}

func TestFailedSyncStopsTheReplica(t *testing.T) {
	cfg := config(t.TempDir())
	log := &logged{}
	cfg.Logger = log.logger()
	disk := &brokenDisk{VFS: fs.New()}
	r, st := onDisk(t, cfg, disk)
	awaitLead(t, r, true)

	// Writers go on until they are refused, as clients would.
	var mu sync.Mutex
	var acked []string
	var work sync.WaitGroup
	for w := range 8 {
		work.Go(func() {
			for i := 0; ; i++ {
				k := fmt.Sprintf("%d/%d", w, i)
				_, err := r.Apply(testwait.Context(t), set(k))
				if err != nil {
					if catalog.CodeOf(err) != catalog.Unavailable {
						t.Errorf("Apply: %v", err)
					}
					return
				}
				mu.Lock()
				acked = append(acked, k)
				if len(acked) == 200 {
					disk.fail.Store(true)
				}
				mu.Unlock()
			}
		})
	}
	work.Wait()
	expectStopped(t, r, syscall.EIO)
	awaitLead(t, r, false)
	if n := strings.Count(log.String(), "replica has stopped"); n != 1 {
		t.Errorf("said %d times that it has stopped", n)
	}
	expectKeys(t, st, acked...)
	r.Close()

	cfg.Transport = listen()
	r, st = leader(t, cfg)
	expectKeys(t, st, acked...)
	put(t, r, "well again")
}

// expectStopped checks what a replica does that cannot go on.
func expectStopped(t *testing.T, r *Replica, cause error) {
	t.Helper()
	<-r.Failed()
	if err := r.Err(); !errors.Is(err, cause) {
		t.Errorf("Err: %v, want %v", err, cause)
	}
	if _, err := r.Apply(testwait.Context(t), set("late")); catalog.CodeOf(err) != catalog.Unavailable || errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, cause) {
		t.Errorf("Apply: %v", err)
	}
	for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
		if _, err := r.Read(testwait.Context(t), mode); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Read in mode %v: %v", mode, err)
		}
	}
	if f, err := r.Read(testwait.Context(t), catalog.Stale); (err == nil) != r.Loaded() || f.KnownLeader {
		t.Errorf("stale Read: %+v, %v", f, err)
	}
	if r.Leader() != "" || r.IsLeader() {
		t.Errorf("leader is %q", r.Leader())
	}
	if got := r.Stats()["failure"]; !strings.Contains(got, cause.Error()) {
		t.Errorf("Stats say %q", got)
	}
}

// flaky is a store in memory whose writes fail on demand.
type flaky struct {
	*raft.InmemStore
	logErr    atomic.Pointer[error]
	stableErr func(key string) error // asked before each write of a term or vote, if not nil
	refused   atomic.Int32           // writes that failed
	gate      chan struct{}          // if not nil, each StoreLogs takes a token
	arrived   atomic.Int32           // calls of StoreLogs
}

func (f *flaky) logWrite(do func() error) error {
	if err := f.logErr.Load(); err != nil {
		f.refused.Add(1)
		return *err
	}
	return do()
}

func (f *flaky) stableWrite(key []byte, do func() error) error {
	if f.stableErr != nil {
		if err := f.stableErr(string(key)); err != nil {
			f.refused.Add(1)
			return err
		}
	}
	return do()
}

func (f *flaky) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

func (f *flaky) StoreLogs(l []*raft.Log) error {
	f.arrived.Add(1)
	if f.gate != nil {
		<-f.gate
	}
	return f.logWrite(func() error { return f.InmemStore.StoreLogs(l) })
}

func (f *flaky) DeleteRange(first, last uint64) error {
	return f.logWrite(func() error { return f.InmemStore.DeleteRange(first, last) })
}

func (f *flaky) SetUint64(k []byte, v uint64) error {
	return f.stableWrite(k, func() error { return f.InmemStore.SetUint64(k, v) })
}

func (f *flaky) Set(k, v []byte) error {
	return f.stableWrite(k, func() error { return f.InmemStore.Set(k, v) })
}

// inMemory opens a replica on flaky stores.
func inMemory(t *testing.T, cfg Config, f *flaky) (*Replica, *state.State) {
	t.Helper()
	st := state.New()
	r, err := open(cfg, st, func(hclog.Logger) (*logstore.Backend, error) {
		s := logstore.NewMemoryBackend()
		s.Log, s.Stable = f, f
		return s, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r, st
}

func TestFirstFailureIsTheLastWrite(t *testing.T) {
	broken := error(syscall.EIO)
	for _, tc := range []struct {
		name string
		hurt func(t *testing.T, r *Replica, f *flaky)
	}{
		{"log", func(t *testing.T, r *Replica, f *flaky) {
			f.logErr.Store(&broken)
			_, err := r.Apply(testwait.Context(t), set("b"))
			if catalog.CodeOf(err) != catalog.Unavailable || !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, broken) {
				t.Errorf("Apply: %v", err)
			}
		}},
		{"truncation", func(t *testing.T, r *Replica, f *flaky) {
			put(t, r, keys("more", 10)...)
			f.logErr.Store(&broken)
			if err := r.Snapshot(testwait.Context(t)); err == nil {
				t.Error("snapshot succeeded")
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := &flaky{InmemStore: raft.NewInmemStore()}
			cfg := config("")
			cfg.TrailingLogs = 1
			r, st := inMemory(t, cfg, f)
			if err := r.Start(); err != nil {
				t.Fatal(err)
			}
			awaitLead(t, r, true)
			put(t, r, "a")
			tc.hurt(t, r, f)
			expectStopped(t, r, broken)
			awaitLead(t, r, false)
			expectKeys(t, st, "a")
			if p, _ := st.Snapshot().Pair("b"); p != nil {
				t.Error("an unwritten command was applied")
			}
			if n := f.refused.Load(); n != 1 {
				t.Errorf("%d writes were tried after the disk failed, want 1", n)
			}
		})
	}
}

// When raft cannot store a term it panics, and would take every other agent of the process with it.
func TestFailedVoteSparesTheProcess(t *testing.T) {
	broken := error(syscall.EIO)
	for _, key := range []string{keyRaftTerm, "LastVoteTerm", "LastVoteCand"} {
		t.Run(key, func(t *testing.T) {
			f := &flaky{InmemStore: raft.NewInmemStore()}
			r, _ := inMemory(t, config(""), f)
			terms := 0
			f.stableErr = func(k string) error {
				if k == keyRaftTerm {
					terms++
				}
				if k == key && terms == 1 {
					return broken
				}
				return nil
			}
			if err := r.Start(); err != nil {
				t.Fatal(err)
			}
			expectStopped(t, r, broken)
		})
	}
}

func TestApplyGivesUpOnASlowDisk(t *testing.T) {
	f := &flaky{InmemStore: raft.NewInmemStore()}
	r, st := inMemory(t, config(""), f)
	f.gate = make(chan struct{})
	open := sync.OnceFunc(func() { close(f.gate) })
	t.Cleanup(open) // or raft could not end
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the no-op of the election and the barrier
		f.gate <- struct{}{}
	}
	awaitLead(t, r, true)
	before := f.arrived.Load()
	ctx, cancel := context.WithCancelCause(testwait.Context(t))
	enough := errors.New("had enough")
	answer := make(chan error)
	go func() {
		_, err := r.Apply(ctx, set("slow"))
		answer <- err
	}()
	testwait.Until(t, "the write to start", func() bool { return f.arrived.Load() > before })
	cancel(enough)
	if err := <-answer; !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, enough) || catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("Apply: %v", err)
	}
	open()
	testwait.Until(t, "the abandoned write to be applied", func() bool {
		p, _ := st.Snapshot().Pair("slow")
		return p != nil
	})
}
