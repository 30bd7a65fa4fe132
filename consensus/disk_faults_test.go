package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

func TestFailedSyncStopsTheReplica(t *testing.T) {
	cfg := config(t.TempDir())
	log := &logBuffer{}
	cfg.Logger = log.logger()
	disk := &brokenDisk{VFS: fs.New()}
	r, st := startOnBrokenDisk(t, cfg, disk)
	awaitLead(t, r, true)

	// Like real clients, the writers continue until they get an error.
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
		t.Errorf("the stop was logged %d times, want once", n)
	}
	expectKeys(t, st, acked...)
	r.Close()

	cfg.Transport = listen()
	r, st = leader(t, cfg)
	expectKeys(t, st, acked...)
	put(t, r, "well again")
}

// expectStopped checks the behavior of a failed replica.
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

func TestFirstFailureIsTheLastWrite(t *testing.T) {
	broken := error(syscall.EIO)
	for _, tc := range []struct {
		name   string
		inject func(t *testing.T, r *Replica, f *flakyStore)
	}{
		{"log", func(t *testing.T, r *Replica, f *flakyStore) {
			f.logErr.Store(&broken)
			_, err := r.Apply(testwait.Context(t), set("b"))
			if catalog.CodeOf(err) != catalog.Unavailable || !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, broken) {
				t.Errorf("Apply: %v", err)
			}
		}},
		{"truncation", func(t *testing.T, r *Replica, f *flakyStore) {
			put(t, r, keys("more", 10)...)
			f.logErr.Store(&broken)
			if err := r.Snapshot(testwait.Context(t)); err == nil {
				t.Error("snapshot succeeded")
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := &flakyStore{InmemStore: raft.NewInmemStore()}
			cfg := config("")
			cfg.TrailingLogs = 1
			r, st := openOnFlakyStore(t, cfg, f)
			if err := r.Start(); err != nil {
				t.Fatal(err)
			}
			awaitLead(t, r, true)
			put(t, r, "a")
			tc.inject(t, r, f)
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

// Raft panics if it cannot store a term, which would kill every other agent in the process.
func TestFailedVoteWriteDoesNotPanic(t *testing.T) {
	broken := error(syscall.EIO)
	for _, key := range []string{keyRaftTerm, "LastVoteTerm", "LastVoteCand"} {
		t.Run(key, func(t *testing.T) {
			f := &flakyStore{InmemStore: raft.NewInmemStore()}
			r, _ := openOnFlakyStore(t, config(""), f)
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

// expectPaused checks the behavior of a replica with a full disk.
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

// A single server with a full disk keeps its state, and resumes by itself when there is space.
func TestFullDisk(t *testing.T) {
	skipIfShort(t)
	for name, inject := range map[string]func(*brokenDisk) *atomic.Bool{
		"no new log file":  func(d *brokenDisk) *atomic.Bool { return &d.full },
		"half of an entry": func(d *brokenDisk) *atomic.Bool { return &d.torn },
	} {
		runSimulated(t, name, func(t *testing.T) {
			cfg := config(t.TempDir())
			log := &logBuffer{}
			cfg.Logger = log.logger()
			disk := &brokenDisk{VFS: fs.New()}
			r, st := startOnBrokenDisk(t, cfg, disk)
			awaitLead(t, r, true)
			put(t, r, "before")
			inject(disk).Store(true)
			disk.unopenable.Store(true)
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
					t.Fatal("writes to a full disk keep succeeding")
				}
			}
			expectPaused(t, r, syscall.ENOSPC)
			awaitLead(t, r, false)
			applied := st.Applied()
			testwait.Until(t, "the log line", func() bool { return strings.Contains(log.String(), "this server leaves") })

			inject(disk).Store(false)
			disk.unopenable.Store(false)
			awaitLead(t, r, true)
			put(t, r, "after")
			if n := strings.Count(log.String(), "this server leaves"); n != 1 {
				t.Errorf("the full disk was logged %d times, want once", n)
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
			faulty := tc.who(c)
			cause := error(syscall.EDQUOT)
			disks[faulty.cfg.ID].logErr.Store(&cause)
			testwait.Until(t, "a write to the full disk", func() bool {
				c.leader().Apply(testwait.Context(t), set("b")) // it may fail
				return faulty.Paused() != nil
			})
			c.put([]*member{faulty}, "c")
			c.expect(c.others(faulty), "c")
			expectPaused(t, faulty.Replica, cause)
			testwait.Until(t, "the paused member to know the leader", func() bool { return faulty.Leader() == c.leader().cfg.Address })
			expectKeys(t, faulty.state, keys("a", 20)...)

			disks[faulty.cfg.ID].logErr.Store(nil)
			c.expect(c.members, append(keys("a", 20), "c")...)
			c.put(nil, "d")
			c.expect(c.members, "d")
			if faulty.Paused() != nil {
				t.Error(faulty.Paused())
			}
		})
	}
}

func TestFrozenDiskOfTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := freezableCluster(t, nil)
		c.put(nil, keys("a", 20)...)
		old := c.leader()
		_, changed := old.LeaderWatch()
		thaw := disks[old.cfg.ID].freeze(t)

		// The write that hits the frozen disk fails after the disk timeout.
		began := time.Now()
		if _, err := old.Apply(testwait.Context(t), set("hung")); !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, errDiskTimeout) || catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Apply on the frozen leader: %v", err)
		}
		<-changed
		if addr, _ := old.LeaderWatch(); addr != "" || old.Leader() != "" || old.IsLeader() {
			t.Errorf("the frozen leader says the leader is %q", addr)
		}
		for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
			if _, err := old.Read(testwait.Context(t), mode); !errors.Is(err, errStalled) || catalog.CodeOf(err) != catalog.Unavailable {
				t.Errorf("Read in mode %v on the frozen leader: %v", mode, err)
			}
		}
		if _, err := old.Apply(testwait.Context(t), set("late")); !errors.Is(err, command.ErrNothingWritten) || !errors.Is(err, errStalled) {
			t.Errorf("second Apply on the frozen leader: %v", err)
		}
		if got := old.Stats()["disk_stalled"]; got != "true" {
			t.Errorf("disk_stalled is %q", got)
		}

		c.put([]*member{old}, "b")
		took := time.Since(began)
		t.Logf("writable again %v after the disk froze", took)
		if took > 5*time.Second {
			t.Errorf("writable again only %v after the disk froze", took)
		}
		c.expect(c.others(old), keys("a", 20)...)
		awaitLead(t, old.Replica, false)

		thaw()
		testwait.Until(t, "the old leader to follow", func() bool { return old.Leader() != "" && old.Leader() == c.leader().cfg.Address })
		c.expect(c.members, append(keys("a", 20), "b")...)
		c.put(nil, "c")
		c.expect([]*member{old}, "c")
		if got := old.Stats()["disk_stalled"]; got != "false" {
			t.Errorf("disk_stalled is %q", got)
		}
	})
}

// The disk recovers just before the others would replace the leader.
func TestBriefStall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := freezableCluster(t, nil)
		l := c.leader()
		thaw := disks[l.cfg.ID].freeze(t)
		if _, err := l.Apply(testwait.Context(t), set("hung")); !errors.Is(err, errDiskTimeout) {
			t.Fatalf("Apply: %v", err)
		}
		thaw()
		c.put(nil, "after")
		c.expect(c.members, "after")
		c.agreeOnLeader()
	})
}

func TestFrozenDiskOfAFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := freezableCluster(t, stableLeader)
		l := c.leader()
		f := c.others(l)[0]
		thaw := disks[f.cfg.ID].freeze(t)
		put(t, l.Replica, keys("a", 20)...)
		testwait.Until(t, "the stall", f.watchdog.Stalled)
		if f.Leader() != l.cfg.Address {
			t.Errorf("it has forgotten the leader, for %q", f.Leader())
		}
		put(t, l.Replica, "b")
		thaw()
		c.expect(c.members, append(keys("a", 20), "b")...)
		if c.leader() != l {
			t.Error("the leader changed")
		}
	})
}

// A write that takes less than the disk timeout causes no stall, and reads continue meanwhile.
func TestSlowDiskOfTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := freezableCluster(t, stableLeader)
		l := c.leader()
		put(t, l.Replica, "a")
		thaw := disks[l.cfg.ID].freeze(t)
		slow := make(chan error)
		go func() { _, err := l.Apply(context.Background(), set("b")); slow <- err }()
		time.AfterFunc(l.Replica.cfg.DiskTimeout/2, thaw)
		for waiting := true; waiting; {
			select {
			case err := <-slow:
				if err != nil {
					t.Errorf("Apply: %v", err)
				}
				waiting = false
			default:
				if _, err := l.Read(testwait.Context(t), catalog.Default); err != nil {
					t.Fatalf("Read: %v", err)
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		if n := l.watchdog.Stalls(); n != 0 {
			t.Errorf("the disk counted as stalled %d times", n)
		}
	})
}
