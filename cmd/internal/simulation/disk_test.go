package simulation

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	walfs "github.com/hashicorp/raft-wal/fs"

	"muster/catalog/pkg/notify"
	"muster/consensus/disk"
	"muster/consensus/logstore"
)

// faultyDisk stands before a server's log, votes and snapshots. A write waits first and then happens at once, so a crash
// during the wait loses it, like data that was not synced.
type faultyDisk struct {
	dir, dc string
	tally   *tally
	mu      sync.Mutex
	state   string // "", slow, hung, full or gone
	changed notify.Notifier
}

const (
	writeTime     = 500 * time.Microsecond
	slowWriteTime = 300 * time.Millisecond
)

func (d *faultyDisk) fault() string {
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

func (d *faultyDisk) set(state string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state = state
	d.changed.Notify()
}

// write applies the fault to a write.
func (d *faultyDisk) write(write func() error) error {
	if time.Sleep(writeTime); d.fault() == "slow" {
		time.Sleep(slowWriteTime)
	}
	for {
		changed := d.changed.Changed()
		switch d.fault() {
		case "hung":
			<-changed
		case "full":
			return &fs.PathError{Op: "write", Path: d.dir, Err: syscall.ENOSPC}
		case "gone":
			return &fs.PathError{Op: "write", Path: d.dir, Err: syscall.EIO}
		default:
			return write()
		}
	}
}

// open implements logstore.OpenBackend.
func (d *faultyDisk) open(logger hclog.Logger) (b *logstore.Backend, err error) {
	err = d.write(func() error {
		b, err = logstore.OpenDiskBackend(d.dir, walfs.New(), logger)
		return err
	})
	if err != nil {
		return nil, err
	}
	log := faultyLog{b.Log.(*disk.Log), d}
	b.Log, b.Stable, b.Snapshots = log, log, faultySnapshots{b.Snapshots, d}
	return b, nil
}

type faultyLog struct {
	*disk.Log
	disk *faultyDisk
}

func (l faultyLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l faultyLog) StoreLogs(entries []*raft.Log) error {
	l.disk.tally.logged(l.disk.dc, entries)
	return l.disk.write(func() error { return l.Log.StoreLogs(entries) })
}

func (l faultyLog) DeleteRange(first, last uint64) error {
	return l.disk.write(func() error { return l.Log.DeleteRange(first, last) })
}

func (l faultyLog) Set(key, value []byte) error {
	return l.disk.write(func() error { return l.Log.Set(key, value) })
}

func (l faultyLog) SetUint64(key []byte, value uint64) error {
	return l.disk.write(func() error { return l.Log.SetUint64(key, value) })
}

type faultySnapshots struct {
	raft.SnapshotStore
	disk *faultyDisk
}

func (s faultySnapshots) Create(v raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64,
	t raft.Transport) (sink raft.SnapshotSink, err error) {
	err = s.disk.write(func() error {
		sink, err = s.SnapshotStore.Create(v, index, term, members, membersIndex, t)
		return err
	})
	return sink, err
}

// unsynced matches the files that agents write without fsync.
var unsynced = []string{"raft/committed", "view/*.seen"}

// flushInterval is how long Linux keeps such writes in memory.
const flushInterval = 30 * time.Second

// flush records the unsynced files, as the kernel writes them back.
func (h *host) flush() {
	h.flushed = map[string][]byte{}
	for _, path := range h.glob(unsynced...) {
		name, err := filepath.Rel(h.dataDir(), path)
		must(err)
		if h.flushed[name], err = os.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
			must(err)
		}
	}
}

// losePageCache puts the unsynced files back to their last flush. It removes the journals of checks, which an agent
// ignores after a reboot.
func (h *host) losePageCache() {
	for _, path := range h.glob(unsynced...) {
		name, err := filepath.Rel(h.dataDir(), path)
		must(err)
		must(os.WriteFile(path, h.flushed[name], 0o600))
	}
	for _, path := range h.glob("*/journal-*") {
		must(os.Remove(path))
	}
}

func (h *host) glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, err := filepath.Glob(filepath.Join(h.dataDir(), pattern))
		must(err)
		paths = append(paths, found...)
	}
	return paths
}

// copyDir copies a directory that nobody writes to. It leaves out the zeros that end a log segment.
func copyDir(from, to string) {
	must(fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		target := filepath.Join(to, name)
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		data, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		used := data
		for bytes.HasSuffix(used, zeros[:]) {
			used = used[:len(used)-len(zeros)]
		}
		return errors.Join(os.WriteFile(target, used, 0o600), os.Truncate(target, int64(len(data))))
	}))
}

var zeros [4096]byte
