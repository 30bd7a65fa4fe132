package consensus

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/state"
	"muster/consensus/logstore"
)

// brokenDisk is a file system that injects faults. A failed fsync succeeds the next time, as it does after a kernel has
// dropped the dirty pages.
type brokenDisk struct {
	types.VFS
	fail       atomic.Bool // the next fsync fails
	full       atomic.Bool // creating a segment fails with ENOSPC
	torn       atomic.Bool // writes stop halfway with ENOSPC
	unopenable atomic.Bool // opening the log fails with ENOSPC
}

func (d *brokenDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	if err == nil && d.full.Load() { // leave an empty file, as a full disk does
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

// startOnBrokenDisk starts a replica whose log is on disk.
func startOnBrokenDisk(t *testing.T, cfg Config, disk *brokenDisk) (*Replica, *state.State) {
	t.Helper()
	st := state.New()
	r, err := open(cfg, st, func(logger hclog.Logger) (*logstore.Backend, error) {
		if disk.unopenable.Load() {
			return nil, syscall.ENOSPC
		}
		return logstore.OpenDiskBackend(cfg.Dir, disk, logger)
	})
	if err != nil {
		t.Fatal(err)
	}
	return run(t, r), st
}

// flakyStore is an in-memory store whose writes fail on demand.
type flakyStore struct {
	*raft.InmemStore
	logErr    atomic.Pointer[error]
	stableErr func(key string) error // optional; can fail a write to the stable store
	refused   atomic.Int32           // writes that failed
	gate      chan struct{}          // if not nil, each StoreLogs takes a token
	arrived   atomic.Int32           // calls of StoreLogs
}

func (f *flakyStore) logWrite(do func() error) error {
	if err := f.logErr.Load(); err != nil {
		f.refused.Add(1)
		return *err
	}
	return do()
}

func (f *flakyStore) stableWrite(key []byte, do func() error) error {
	if f.stableErr != nil {
		if err := f.stableErr(string(key)); err != nil {
			f.refused.Add(1)
			return err
		}
	}
	return do()
}

func (f *flakyStore) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

func (f *flakyStore) StoreLogs(l []*raft.Log) error {
	f.arrived.Add(1)
	if f.gate != nil {
		<-f.gate
	}
	return f.logWrite(func() error { return f.InmemStore.StoreLogs(l) })
}

func (f *flakyStore) DeleteRange(first, last uint64) error {
	return f.logWrite(func() error { return f.InmemStore.DeleteRange(first, last) })
}

func (f *flakyStore) SetUint64(k []byte, v uint64) error {
	return f.stableWrite(k, func() error { return f.InmemStore.SetUint64(k, v) })
}

func (f *flakyStore) Set(k, v []byte) error {
	return f.stableWrite(k, func() error { return f.InmemStore.Set(k, v) })
}

// openOnFlakyStore opens a replica on f, without starting it.
func openOnFlakyStore(t *testing.T, cfg Config, f *flakyStore) (*Replica, *state.State) {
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

// freezer blocks its callers while it is frozen. The zero value is not frozen.
type freezer struct{ gate writeGate }

func (f *freezer) wait() { _ = f.gate.wait(context.Background()) }

// freeze blocks callers of wait until thaw is called or the test ends. Raft could not shut down otherwise.
func (f *freezer) freeze(t testing.TB) (thaw func()) {
	open, _ := f.gate.close()
	thaw = sync.OnceFunc(open)
	t.Cleanup(thaw)
	return thaw
}

// freezableStore is an in-memory store whose writes hang while it is frozen.
type freezableStore struct {
	*raft.InmemStore
	freezer
}

func (s *freezableStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *freezableStore) StoreLogs(l []*raft.Log) error {
	s.wait()
	return s.InmemStore.StoreLogs(l)
}

func (s *freezableStore) SetUint64(k []byte, v uint64) error {
	s.wait()
	return s.InmemStore.SetUint64(k, v)
}

// freezableCluster returns three members whose disks the test can freeze.
func freezableCluster(t *testing.T, adjust func(*Config)) (*cluster, map[string]*freezableStore) {
	disks := map[string]*freezableStore{}
	c := newCluster(t, adjust)
	c.stores = func(id string) (*logstore.Backend, error) {
		disks[id] = &freezableStore{InmemStore: raft.NewInmemStore()}
		return &logstore.Backend{Log: disks[id], Stable: disks[id], Snapshots: logstore.NewMemorySnapshots(), Close: func() error { return nil }}, nil
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()

	// A majority elects the leader without the third member. If that one's disk froze now, it could never store the term.
	c.agreeOnLeader()
	return c, disks
}

// slowStore is an in-memory store with slow writes.
type slowStore struct {
	*raft.InmemStore
	takes time.Duration
}

func (s slowStore) StoreLogs(l []*raft.Log) error {
	<-time.After(s.takes)
	return s.InmemStore.StoreLogs(l)
}

func (s slowStore) SetUint64(k []byte, v uint64) error {
	<-time.After(s.takes)
	return s.InmemStore.SetUint64(k, v)
}

// fullCluster returns three in-memory members whose writes the test can fail.
func fullCluster(t *testing.T, adjust func(*Config)) (*cluster, map[string]*flakyStore) {
	disks := map[string]*flakyStore{}
	c := newCluster(t, adjust)
	c.stores = func(id string) (*logstore.Backend, error) {
		if disks[id] == nil {
			disks[id] = &flakyStore{InmemStore: raft.NewInmemStore()}
		}
		if err := disks[id].logErr.Load(); err != nil {
			return nil, *err
		}
		return &logstore.Backend{Log: disks[id], Stable: disks[id], Snapshots: logstore.NewMemorySnapshots(), Close: func() error { return nil }}, nil
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()
	return c, disks
}

// open is New with another backend.
func open(cfg Config, st *state.State, backend logstore.OpenBackend) (*Replica, error) {
	cfg.OpenBackend = backend
	return New(cfg, st)
}
