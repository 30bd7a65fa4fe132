package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/disk"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

func TestRestoreReachesEveryMember(t *testing.T) {
	for _, dir := range []bool{true, false} {
		runSimulated(t, fmt.Sprintf("disk=%v", dir), func(t *testing.T) {
			c := newCluster(t, stableLeader)
			for range 3 {
				if dir {
					c.add(t.TempDir())
				} else {
					c.add("")
				}
			}
			c.bootstrap()
			l := c.leader()
			put(t, l.Replica, keys("old", 30)...)
			saved := dump(t, l.state)
			put(t, l.Replica, keys("new", 30)...)
			before := l.CommitIndex()
			_, mark := l.state.Snapshot().Pairs("")
			if err := l.Restore(testwait.Context(t), bytes.NewReader(saved)); err != nil {
				t.Fatal(err)
			}
			put(t, l.Replica, "after")
			c.expect(c.members, append(keys("old", 30), "after")...)
			for _, m := range c.members {
				testwait.Until(t, "equal states", func() bool { return m.state.Applied() == l.state.Applied() })
				if !bytes.Equal(dump(t, m.state), dump(t, l.state)) {
					t.Error("the members differ")
				}
				if p, _ := m.state.Snapshot().Pair("new/00000"); p != nil {
					t.Error("a key outlived the restore")
				}
			}
			if at := l.state.Applied(); at <= before {
				t.Errorf("the index went from %d to %d", before, at)
			}
			select {
			case <-mark.Changed:
			default:
				t.Error("the watcher was not notified")
			}
			if _, now := l.state.Snapshot().Pairs(""); now.Index <= mark.Index {
				t.Errorf("the query index went from %d to %d", mark.Index, now.Index)
			}
			if _, err := l.Read(testwait.Context(t), catalog.Consistent); err != nil {
				t.Error(err)
			}
			if !dir {
				return
			}
			// A restart from the snapshot and the log gives the same state.
			want := dump(t, l.state)
			f := c.others(l)[0]
			for _, m := range []*member{f, l} {
				c.restart(m)
				testwait.Until(t, "the member to be ready", m.Ready)
				if got := dump(t, m.state); !bytes.Equal(got, want) {
					t.Error("the state differs after a restart")
				}
			}
		})
	}
}

// A restore aborts writes that are waiting for a quorum. They are already in the leader's log, so their outcome is
// unknown.
func TestRestoreLeavesPendingWritesUnknown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout = 20 * time.Second }) // the isolated leader must not step down
		l := c.leader()
		saved := dump(t, l.state)
		c.isolate(l, true)
		before := l.LastIndex()
		write, restore := make(chan error, 1), make(chan error, 1)
		go func() { _, err := l.Apply(testwait.Context(t), set("under way")); write <- err }()
		testwait.Until(t, "the write to reach the log", func() bool { return l.LastIndex() > before })
		go func() { restore <- l.Restore(testwait.Context(t), bytes.NewReader(saved)) }()
		if err := <-write; !errors.Is(err, raft.ErrAbortedByRestore) || !errors.Is(err, command.ErrOutcomeUnknown) || errors.Is(err, command.ErrNothingWritten) {
			t.Errorf("Apply: %v", err)
		}
		c.isolate(l, false)
		if err := <-restore; err != nil {
			t.Errorf("Restore: %v", err)
		}
	})
}

func TestRestoreIntoANewCluster(t *testing.T) {
	source, from := leader(t, config(""))
	put(t, source, keys("a", 200)...)
	saved := dump(t, from)
	r, st := leader(t, config(t.TempDir()))
	put(t, r, "gone")
	if err := r.Restore(testwait.Context(t), bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	expectKeys(t, st, keys("a", 200)...)
	if st.Applied() <= from.Applied() {
		t.Errorf("the index is %d, not past the %d of what was restored", st.Applied(), from.Applied())
	}
	put(t, r, "b")
}

func TestDamagedRestoreChangesNothing(t *testing.T) {
	r, st := leader(t, config(t.TempDir()))
	put(t, r, keys("a", 30)...)
	good := dump(t, st)
	forged := bytes.Clone(good)
	binary.BigEndian.PutUint64(forged[len("muster\x00\x01"):], 1<<63)
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	for _, tc := range []struct {
		name string
		in   io.Reader
	}{
		{"nothing", strings.NewReader("")},
		{"foreign", strings.NewReader("\x1f\x8b\x08 a gzip file of somebody's")},
		{"truncated", bytes.NewReader(good[:len(good)-5])},
		{"a bit is wrong", bytes.NewReader(flipped)},
		{"another index", bytes.NewReader(forged)},
		{"the upload breaks off", io.MultiReader(bytes.NewReader(good[:20]), iotest.ErrReader(errors.New("reset")))},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if err := r.Restore(testwait.Context(t), tc.in); catalog.CodeOf(err) != catalog.Invalid {
				t.Errorf("Restore: %v", err)
			}
			if !bytes.Equal(good, dump(t, st)) {
				t.Error("the state changed")
			}
		})
	}
	put(t, r, "b")
}

// A forged index with a valid checksum must not exhaust raft's index space.
func TestRestoreRefusesIndexesOutOfRange(t *testing.T) {
	s := state.New()
	s.Advance(maxRestoredIndex + 1)
	if _, err := spoolAndVerify(bytes.NewReader(dump(t, s)), &logstore.Spool{}, catalog.Level); catalog.CodeOf(err) != catalog.Invalid || !strings.Contains(err.Error(), "out of range") {
		t.Errorf("examine: %v", err)
	}
}

// unreadableSnapshots is a snapshot store that fails to open or read snapshots.
type unreadableSnapshots struct {
	raft.SnapshotStore
	open error
	read error
}

func (s *unreadableSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.open != nil {
		return nil, nil, s.open
	}
	meta, rc, err := s.SnapshotStore.Open(id)
	if err == nil && s.read != nil {
		rc = io.NopCloser(iotest.ErrReader(s.read))
	}
	return meta, rc, err
}

// Raft panics if it cannot load the snapshot that it has just stored.
func TestUnreadableRestoreStopsTheReplicaOnly(t *testing.T) {
	broken := errors.New("broken")
	for name, fault := range map[string]unreadableSnapshots{"open": {open: broken}, "read": {read: broken}} {
		runSimulated(t, name, func(t *testing.T) {
			c := newCluster(t, func(cfg *Config) { cfg.Bootstrap = true })
			store := &unreadableSnapshots{SnapshotStore: logstore.NewMemorySnapshots()}
			c.stores = func(string) (*logstore.Backend, error) {
				s := logstore.NewMemoryBackend()
				s.Snapshots = store
				return s, nil
			}
			m := c.add("")
			awaitLead(t, m.Replica, true)
			put(t, m.Replica, "a")
			saved := dump(t, m.state)
			store.open, store.read = fault.open, fault.read
			if err := m.Restore(testwait.Context(t), bytes.NewReader(saved)); catalog.CodeOf(err) != catalog.Unavailable {
				t.Errorf("Restore: %v", err)
			}
			<-m.Failed()
			if err := m.Err(); !errors.Is(err, broken) {
				t.Errorf("Err: %v", err)
			}
			expectKeys(t, m.state, "a")
		})
	}
}

// snapshotCluster returns three members with very short in-memory logs and snapshots on disk.
func snapshotCluster(t *testing.T) (c *cluster, dirs map[string]string) {
	dirs = map[string]string{}
	logs := map[string]*disk.Memory{}
	c = newCluster(t, func(cfg *Config) {
		stableLeader(cfg)
		cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 10*time.Millisecond, 20, 5
	})
	c.stores = func(id string) (*logstore.Backend, error) {
		if logs[id] == nil {
			logs[id], dirs[id] = disk.NewMemory(), t.TempDir()
		}
		snapshots, err := raft.NewFileSnapshotStoreWithLogger(dirs[id], 2, hclog.NewNullLogger())
		return &logstore.Backend{Log: logs[id], Stable: logs[id], Snapshots: snapshots, Close: func() error { return nil }}, err
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()
	return c, dirs
}

// writeUntilCompacted writes until the leader has compacted all entries from before the call.
func (c *cluster) writeUntilCompacted(l *member, prefix string) []string {
	c.t.Helper()
	was := l.CommitIndex()
	names := keys(prefix, 100)
	put(c.t, l.Replica, names...)
	testwait.Until(c.t, "log compaction", func() bool {
		first, err := l.Replica.store.Backend().Log.FirstIndex()
		return err == nil && first > was+1
	})
	return names
}

func TestFollowerFarBehindGetsASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, _ := snapshotCluster(t)
		l := c.leader()
		f := c.others(l)[0]
		put(t, l.Replica, "first")
		c.expect([]*member{f}, "first")
		c.kill(f)
		all := c.writeUntilCompacted(l, "a")
		c.revive(f)
		c.expect([]*member{f}, all...)
		testwait.Until(t, "the member to be ready", f.Ready)
		if !strings.Contains(f.log.String(), "Installed remote snapshot") {
			t.Error("it was not sent a snapshot")
		}
		put(t, l.Replica, "last")
		c.expect([]*member{f}, "last")
		if !bytes.Equal(dump(t, f.state), dump(t, l.state)) {
			t.Error("the states differ")
		}
	})
}

// A follower must not forget what it has acknowledged. If its newest snapshot is corrupt, it starts only if an older
// snapshot and the log cover the same entries.
func TestFollowerWithCorruptSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, dirs := snapshotCluster(t)
		l := c.leader()
		f := c.others(l)[0]
		put(t, l.Replica, "first")
		c.expect([]*member{f}, "first")
		testwait.Until(t, "a snapshot", func() bool { return f.Snapshot(testwait.Context(t)) == nil })
		c.kill(f)
		all := c.writeUntilCompacted(l, "a")
		adjust := c.adjust
		c.adjust = func(cfg *Config) {
			adjust(cfg)
			cfg.SnapshotInterval = time.Hour // the installed snapshot stays the newest
		}
		c.revive(f)
		c.expect([]*member{f}, all...)
		c.kill(f)
		f.Close()
		list, err := f.Replica.store.Backend().Snapshots.List()
		if err != nil || len(list) < 2 {
			t.Fatalf("%d snapshots, %v", len(list), err)
		}
		// Empty the log, as it is right after installing a snapshot.
		if err := logstore.TrimLog(f.Replica.store.Backend().Log, math.MaxUint64); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dirs[f.cfg.ID], "snapshots", list[0].ID, "state.bin"), []byte("rubbish"), 0o600); err != nil {
			t.Fatal(err)
		}

		refused := f.cfg
		refused.Transport = listen()
		r, err := open(refused, state.New(), func(hclog.Logger) (*logstore.Backend, error) { return c.stores(f.cfg.ID) })
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Start(); !errors.Is(err, logstore.ErrGap) {
			t.Errorf("Start: %v", err)
		}
		r.Close()

		// Follow the remedy in the error.
		if err := l.RemoveServer(testwait.Context(t), f.cfg.ID); err != nil {
			t.Fatal(err)
		}
		f.cfg.ID = id(7)
		c.revive(f)
		if err := l.AddServer(testwait.Context(t), Server{ID: f.cfg.ID, Address: f.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		c.expect([]*member{f}, all...)
	})
}

// A deposed leader's uncommitted entries extend past the snapshot that the next leader sends it.
func TestUncommittedEntriesPastASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		backup := dump(t, c.leader().state)
		old := c.strandLeader()
		if err := c.leader(old).Restore(testwait.Context(t), bytes.NewReader(backup)); err != nil {
			t.Fatal(err)
		}
		c.put([]*member{old}, "acknowledged")
		c.start(old)
		c.expect(c.members, "named", "acknowledged")
		c.expectNot(c.members, "never/00000")
	})
}

// A leader restores a backup but is partitioned before it can replicate it. The others continue without the backup.
func TestRestoreThatOnlyTheLeaderHas(t *testing.T) {
	for name, since := range map[string]int{"the cluster is behind the restore": 1, "the cluster has passed its index": 150} {
		runSimulated(t, name, func(t *testing.T) {
			source := state.New()
			if _, err := source.Apply(100, set("backup")); err != nil {
				t.Fatal(err)
			}
			c := formOnDisk(t, 3)
			old := c.leader()
			c.isolate(old, true)
			if err := old.Restore(testwait.Context(t), bytes.NewReader(dump(t, source))); err == nil {
				t.Fatal("the restore succeeded without a quorum")
			}
			c.expect([]*member{old}, "backup")
			c.stop(old)
			c.put([]*member{old}, keys("acknowledged", since)...)
			c.isolate(old, false)
			c.start(old)
			testwait.Until(t, "the withdrawal", func() bool { return old.Diverged() != nil })
			if old.Ready() {
				t.Error("it is ready")
			}
			expectKeys(t, old.state, "backup")
			c.restart(c.leader(old))
			c.put([]*member{old}, "after")
			c.expectNot(c.others(old), "backup")
		})
	}
}

func TestRestoreSavesWhatWasDerived(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var saves atomic.Int32
		l := form(t, 1, func(cfg *Config) { cfg.SaveDerived = func() { saves.Add(1) } }).leader()
		put(t, l.Replica, "key")
		if err := l.Restore(testwait.Context(t), bytes.NewReader(dump(t, l.state))); err != nil {
			t.Fatal(err)
		}
		if got := saves.Load(); got != 1 {
			t.Errorf("saved %d times, want once", got)
		}
	})
}
