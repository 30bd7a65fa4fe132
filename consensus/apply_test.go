package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

func TestApplyErrors(t *testing.T) {
	big := &command.SetKey{Key: []byte("k"), Value: make([]byte, command.MaxCommandBytes)}
	for _, tc := range []struct {
		name    string
		replica func(*testing.T) *Replica
		ctx     func(*testing.T) context.Context
		command command.Command
		code    catalog.Code
		text    string
	}{
		{"no leader", unjoinedReplica, nil, set("k"), catalog.Unavailable, "nothing was written"},
		{"closed", closedReplica, nil, set("k"), catalog.Unavailable, "nothing was written: the replica is shutting down"},
		{"not started", unstartedReplica, nil, set("k"), catalog.Unavailable, "nothing was written: the replica has not been started"},
		{"expired", leaderReplica, expiredContext, set("k"), catalog.Unavailable, "nothing was written: context deadline exceeded"},
		{"too large", leaderReplica, nil, big, catalog.TooLarge, "the limit is"},
		{"the command's own", leaderReplica, nil, &command.SetKey{}, catalog.Invalid, "key is missing"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := tc.replica(t)
			ctx := testwait.Context(t)
			if tc.ctx != nil {
				ctx = tc.ctx(t)
			}
			_, err := r.Apply(ctx, tc.command)
			if catalog.CodeOf(err) != tc.code || !strings.Contains(err.Error(), tc.text) || errors.Is(err, command.ErrOutcomeUnknown) {
				t.Errorf("%s: %v", catalog.CodeOf(err), err)
			}
		})
	}
}

func TestApplyGivesUpOnASlowDisk(t *testing.T) {
	f := &flakyStore{InmemStore: raft.NewInmemStore()}
	r, st := openOnFlakyStore(t, config(""), f)
	f.gate = make(chan struct{})
	open := sync.OnceFunc(func() { close(f.gate) })
	t.Cleanup(open) // otherwise raft cannot shut down
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	for range 3 { // the no-op of the election, the barrier and the level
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

// Followers get an entry before it is on the leader's disk. Nobody may see it as committed until it is.
func TestCommitNeedsTheLeadersDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := freezableCluster(t, func(c *Config) { c.DiskTimeout = time.Minute })
		c.put(nil, "before")
		c.expect(c.members, "before")
		l := c.leader()
		last := l.LastIndex()
		thaw := disks[l.cfg.ID].freeze(t)
		done := make(chan error, 1)
		go func() {
			_, err := l.Apply(testwait.Context(t), set("early"))
			done <- err
		}()
		for _, m := range c.others(l) {
			testwait.Until(t, "the entry on a follower", func() bool { return m.LastIndex() > last })
		}
		seen := func(m *member) bool {
			p, _ := m.state.Snapshot().Pair("early")
			return p != nil
		}
		for _, m := range c.members {
			if seen(m) || m.CommitIndex() > last {
				t.Errorf("%s treats an entry as committed that its leader could lose: commit index %d, want %d", m.cfg.ID, m.CommitIndex(), last)
			}
		}
		thaw()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		c.expect(c.members, "early")
	})
}

// countedDisk counts the log's fsyncs.
type countedDisk struct {
	types.VFS
	syncs atomic.Int64
}

func (d *countedDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	return countedFile{f, d}, err
}

type countedFile struct {
	types.WritableFile
	disk *countedDisk
}

func (f countedFile) Sync() error {
	f.disk.syncs.Add(1)
	return f.WritableFile.Sync()
}

// BenchmarkApply writes 100-byte values from several goroutines. One op is one acknowledged write.
func BenchmarkApply(b *testing.B) {
	for _, dir := range []bool{true, false} {
		for _, writers := range []int{1, 16, 128} {
			b.Run(fmt.Sprintf("disk=%v/writers=%d", dir, writers), func(b *testing.B) {
				disk := &countedDisk{VFS: fs.New()}
				cfg := config("")
				if dir {
					cfg.Dir = b.TempDir()
				}
				st := state.New()
				r, err := open(cfg, st, func(logger hclog.Logger) (*logstore.Backend, error) {
					if dir {
						return logstore.OpenDiskBackend(cfg.Dir, disk, logger)
					}
					return logstore.NewMemoryBackend(), nil
				})
				if err != nil {
					b.Fatal(err)
				}
				run(b, r)
				awaitLead(b, r, true)
				benchmarkWrites(b, r, writers, disk)
			})
		}
	}
}

func benchmarkWrites(b *testing.B, r *Replica, writers int, disk *countedDisk) {
	value := make([]byte, 100)
	var next atomic.Int64
	var work sync.WaitGroup
	disk.syncs.Store(0)
	b.ResetTimer()
	for range writers {
		work.Go(func() {
			for {
				n := next.Add(1)
				if n > int64(b.N) {
					return
				}
				c := &command.SetKey{Key: fmt.Appendf(nil, "bench/%d", n%1000), Value: value}
				if _, err := r.Apply(context.Background(), c); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	work.Wait()
	b.StopTimer()
	b.ReportMetric(float64(disk.syncs.Load())/float64(b.N), "fsync/op")
}
