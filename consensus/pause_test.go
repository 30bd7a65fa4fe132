package consensus

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/testwait"
	"muster/consensus/logstore"
)

// expectPaused checks what a replica does whose disk has no room.
func expectPaused(t *testing.T, r *Replica, cause error) {
	t.Helper()
	testwait.Until(t, "the pause", func() bool { return errors.Is(r.Paused(), cause) })
	if _, err := r.Apply(testwait.Context(t), set("late")); !errors.Is(err, command.ErrNothingWritten) || !errors.Is(err, cause) {
		t.Errorf("Apply: %v", err)
	}
	for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
		if _, err := r.Read(testwait.Context(t), mode); catalog.CodeOf(err) != catalog.Unavailable || !errors.Is(err, cause) {
			t.Errorf("Read in mode %v: %v", mode, err)
		}
	}
	if _, err := r.Read(testwait.Context(t), catalog.Stale); err != nil {
		t.Errorf("stale Read: %v", err)
	}
	if got := r.Stats(); !strings.Contains(got["disk_full"], cause.Error()) || got["disk_stalled"] != "false" {
		t.Errorf("Stats say disk_full %q, disk_stalled %q", got["disk_full"], got["disk_stalled"])
	}
	if r.IsLeader() || r.Err() != nil {
		t.Errorf("leads: %v, failed: %v", r.IsLeader(), r.Err())
	}
}

// A lone server whose disk is full keeps its state, and goes on by itself when there is room.
func TestFullDisk(t *testing.T) {
	for name, hurt := range map[string]func(*brokenDisk) *atomic.Bool{
		"no new log file":  func(d *brokenDisk) *atomic.Bool { return &d.full },
		"half of an entry": func(d *brokenDisk) *atomic.Bool { return &d.torn },
	} {
		runSimulated(t, name, func(t *testing.T) {
			cfg := config(t.TempDir())
			log := &logged{}
			cfg.Logger = log.logger()
			disk := &brokenDisk{VFS: fs.New()}
			r, st := onDisk(t, cfg, disk)
			awaitLead(t, r, true)
			put(t, r, "before")
			hurt(disk).Store(true)
			disk.shut.Store(true)
			value := make([]byte, catalog.MaxValueBytes)
			acked := 0
			for ; ; acked++ {
				_, err := r.Apply(testwait.Context(t), &command.SetKey{Key: fmt.Append(nil, acked), Value: value})
				if err != nil {
					if !errors.Is(err, syscall.ENOSPC) {
						t.Errorf("Apply: %v", err)
					}
					break
				}
				if acked*len(value) > 64<<20 {
					t.Fatal("a full disk takes everything")
				}
			}
			expectPaused(t, r, syscall.ENOSPC)
			awaitLead(t, r, false)
			applied := st.Applied()
			testwait.Until(t, "the log line", func() bool { return strings.Contains(log.String(), "this server leaves") })

			hurt(disk).Store(false)
			disk.shut.Store(false)
			awaitLead(t, r, true)
			put(t, r, "after")
			if n := strings.Count(log.String(), "this server leaves"); n != 1 {
				t.Errorf("said %d times that there is no room", n)
			}
			if r.Paused() != nil || st.Applied() < applied {
				t.Errorf("paused: %v; the state went from %d to %d", r.Paused(), applied, st.Applied())
			}
			before := dump(t, st)
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}

			cfg.Transport = listen()
			_, st = leader(t, cfg)
			expectKeys(t, st, "before", "after")
			for i := range acked {
				if p, _ := st.Snapshot().Pair(fmt.Sprint(i)); p == nil || len(p.Value) != len(value) {
					t.Fatalf("acknowledged write %d of %d is lost", i, acked)
				}
			}
			if string(dump(t, st)) != string(before) {
				t.Error("the state differs after a restart")
			}
		})
	}
}

// fullCluster is three members in memory whose disks the test can fill.
func fullCluster(t *testing.T, adjust func(*Config)) (*cluster, map[string]*flaky) {
	disks := map[string]*flaky{}
	c := newCluster(t, adjust)
	c.stores = func(id string) (*logstore.Backend, error) {
		if disks[id] == nil {
			disks[id] = &flaky{InmemStore: raft.NewInmemStore()}
		}
		if err := disks[id].logErr.Load(); err != nil {
			return nil, *err
		}
		return &logstore.Backend{Log: disks[id], Stable: disks[id], Snapshots: raft.NewInmemSnapshotStore(), Close: func() error { return nil }}, nil
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()
	return c, disks
}

func TestFullDiskInACluster(t *testing.T) {
	for _, tc := range []struct {
		name string
		who  func(*cluster) *member
	}{
		{"of the leader", func(c *cluster) *member { return c.leader() }},
		{"of a follower", func(c *cluster) *member { return c.others(c.leader())[0] }},
	} {
		runSimulated(t, tc.name, func(t *testing.T) {
			c, disks := fullCluster(t, nil)
			c.put(nil, keys("a", 20)...)
			c.expect(c.members, keys("a", 20)...)
			ill := tc.who(c)
			cause := error(syscall.EDQUOT)
			disks[ill.cfg.ID].logErr.Store(&cause)
			testwait.Until(t, "a write to the full disk", func() bool {
				c.leader().Apply(testwait.Context(t), set("b")) // it may fail
				return ill.Paused() != nil
			})
			c.put([]*member{ill}, "c")
			c.expect(c.others(ill), "c")
			expectPaused(t, ill.Replica, cause)
			testwait.Until(t, "the paused member to know the leader", func() bool { return ill.Leader() == c.leader().cfg.Address })
			expectKeys(t, ill.state, keys("a", 20)...)

			disks[ill.cfg.ID].logErr.Store(nil)
			c.expect(c.members, append(keys("a", 20), "c")...)
			c.put(nil, "d")
			c.expect(c.members, "d")
			if ill.Paused() != nil {
				t.Error(ill.Paused())
			}
		})
	}
}
