package consensus

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// keepWriting writes to a member until stop is called. stop returns the duration of the slowest write.
func keepWriting(t *testing.T, m *member) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	slowest := make(chan time.Duration)
	go func() {
		var worst time.Duration
		for i := 0; ctx.Err() == nil; i++ {
			began := time.Now()
			if _, err := m.Apply(testwait.Context(t), set(fmt.Sprint("during/", i%100))); err != nil {
				t.Errorf("write %d: %v", i, err)
				break
			}
			worst = max(worst, time.Since(began))
			time.Sleep(20 * time.Millisecond)
		}
		slowest <- worst
	}()
	return func() time.Duration { cancel(); return <-slowest }
}

func TestTransferToAServerThatCannotLead(t *testing.T) {
	for _, tc := range []struct {
		name   string
		inject func(c *cluster, m *member, disk *freezableStore) (heal func())
		want   string
		slow   bool // the target responds, so it gets a heartbeat timeout to catch up
	}{
		{"dead", func(c *cluster, m *member, _ *freezableStore) func() { c.kill(m); return func() { c.revive(m) } }, "does not answer", false},
		{"frozen", func(c *cluster, m *member, _ *freezableStore) func() { return c.freeze(m) }, "does not answer", false},
		{"lagging", func(_ *cluster, _ *member, disk *freezableStore) func() { return disk.freeze(t) }, "lags by", true},
	} {
		runSimulated(t, tc.name, func(t *testing.T) {
			c, disks := freezableCluster(t, func(cfg *Config) { stableLeader(cfg); cfg.DiskTimeout = time.Minute })
			c.put(nil, "before")
			c.expect(c.members, "before")
			l := c.leader()
			m := c.others(l)[0]
			heal := tc.inject(c, m, disks[m.cfg.ID])
			if !tc.slow {
				testwait.Until(t, "the target to count as unresponsive", func() bool { return !l.transfers.isResponsive(raft.ServerID(m.cfg.ID), l.leaderTerm.Load()) })
			}
			stop := keepWriting(t, l)
			for range 2 {
				put(t, l.Replica, "between") // make the target lag
				began := time.Now()
				err := l.TransferLeadership(testwait.Context(t), m.cfg.ID)
				took := time.Since(began)
				if catalog.CodeOf(err) != catalog.Unavailable || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("TransferLeadership: %v", err)
				}
				if timeout := l.Replica.cfg.HeartbeatTimeout; !tc.slow && took > timeout/2 || took > 3*timeout {
					t.Errorf("it took %v", took)
				}
			}
			if worst := stop(); worst > l.Replica.cfg.HeartbeatTimeout/2 {
				t.Errorf("a write took %v", worst)
			}
			if c.leader() != l {
				t.Error("leadership went elsewhere")
			}
			heal()
			c.expect([]*member{m}, "between")
			testwait.Until(t, "a successful transfer", func() bool { return l.TransferLeadership(testwait.Context(t), m.cfg.ID) == nil })
			c.put([]*member{l}, "after")
			c.expect(c.members, "after")
		})
	}
}

// The target freezes right before the transfer, so it still counts as responsive.
func TestTransferToAServerThatFreezes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		m := c.others(l)[0]
		stop := keepWriting(t, l)
		c.freeze(m)
		time.Sleep(time.Millisecond)
		if err := l.TransferLeadership(testwait.Context(t), m.cfg.ID); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("TransferLeadership: %v", err)
		}
		stop()
		put(t, l.Replica, "goes on")
		if err := l.TransferLeadership(testwait.Context(t), ""); err != nil {
			t.Errorf("to any other server: %v", err)
		}
		if next := c.leader(l); next == m {
			t.Error("the frozen server is the leader")
		}
	})
}

// Writes wait during a transfer. None of them ends with an unknown outcome.
func TestWritesDuringTransfer(t *testing.T) {
	// This runs in real time, so that writes overlap the transfer. No timeout is meant to fire.
	c := form(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.DiskTimeout = 30*time.Second, testwait.Timeout })
	for range 5 {
		l := c.leader()
		failed := make(chan error)
		for w := range 4 {
			go func() {
				for i := 0; ; i++ {
					if _, err := l.Apply(testwait.Context(t), set(fmt.Sprint(w, "/", i%100))); err != nil {
						failed <- err
						return
					}
				}
			}()
		}
		testwait.Until(t, "write load", func() bool {
			l.transfers.gate.mu.Lock()
			defer l.transfers.gate.mu.Unlock()
			return l.transfers.gate.inFlight > 0
		})
		began := time.Now()
		if err := l.TransferLeadership(testwait.Context(t), ""); err != nil {
			t.Fatal(err)
		}
		t.Logf("handed over in %v", time.Since(began))
		for range 4 {
			if err := <-failed; !strings.Contains(err.Error(), command.ErrNothingWritten.Error()) {
				t.Errorf("a write of the former leader: %v", err)
			}
		}
	}
}

// One more entry would make the target lose its election.
func TestLogStandsStillWhileTheTargetIsElected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		target := c.others(l)[0]
		put(t, l.Replica, "before")
		node := l.raft.Load()
		before := node.LastIndex()

		c.freeze(target) // so the election lasts until its timeout
		id, address := raft.ServerID(target.cfg.ID), raft.ServerAddress(target.cfg.Address)
		err := l.transfers.triggerElection(t.Context(), node, node.CurrentTerm(), id, address)
		if err == nil {
			t.Fatal("a frozen server has taken over")
		}

		if after := node.LastIndex(); after != before {
			t.Errorf("the log has grown from %d to %d entries", before, after)
		}
		put(t, l.Replica, "after")
	})
}

func TestTransferLeadership(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		for _, named := range []bool{true, false} {
			l := c.leader()
			want := ""
			if named {
				want = c.others(l)[0].cfg.ID
			}
			if err := l.TransferLeadership(testwait.Context(t), want); err != nil {
				t.Fatal(err)
			}
			if l.IsLeader() {
				t.Error("it is still the leader")
			}
			next := c.leader(l)
			if named && next.cfg.ID != want {
				t.Errorf("%s leads, not %s", next.cfg.ID, want)
			}
			put(t, next.Replica, "after", "after "+want)
		}
	})
}

func TestTransferToUnreachableServerFails(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		dead := c.others(l)[0]
		c.isolate(dead, true)
		if err := l.TransferLeadership(testwait.Context(t), dead.cfg.ID); catalog.CodeOf(err) != catalog.Unavailable {
			t.Fatalf("TransferLeadership: %v", err)
		}
		put(t, l.Replica, "leads on")
		if _, err := l.Read(testwait.Context(t), catalog.Default); err != nil {
			t.Errorf("reads are not served again: %v", err)
		}
	})
}
