package liveness

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
)

var emptyCatalog = state.New().Snapshot()

// silentCluster has clients that hold no lease and answer no ping.
type silentCluster struct {
	network
	clients int
	pinging atomic.Int64
}

func (c *silentCluster) Members() (all []Member, _ <-chan struct{}) {
	for i := range c.clients {
		all = append(all, Member{Name: fmt.Sprint("host", i), ID: fmt.Sprint(i)})
	}
	return all, nil
}

func (c *silentCluster) Reach(ctx context.Context, name string) bool {
	c.pinging.Add(1)
	defer c.pinging.Add(-1)
	return c.network.Reach(ctx, name)
}

func (*silentCluster) Leases(context.Context, Member, uint64) (Leases, error) { return Leases{}, nil }
func (*silentCluster) Snapshot() *state.Snapshot                              { return emptyCatalog }
func (*silentCluster) Limits() Limits                                         { return Limits{Silence: DefaultSilence} }
func (*silentCluster) DeclareFailed(string, uint64)                           {}
func (*silentCluster) Reconnect(string)                                       {}

func TestExaminationsAreLimitedAndReachEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &silentCluster{clients: 3 * maxExaminations}
		m := NewMonitor(Config{Self: "leader", Cluster: c, Gossip: c, Logger: slog.New(slog.DiscardHandler)})
		var running sync.WaitGroup
		running.Go(func() { m.Run(t.Context()) })
		t.Cleanup(running.Wait)
		for range 22 {
			time.Sleep(step)
			if synctest.Wait(); c.pinging.Load() > maxExaminations {
				t.Fatalf("%d members are pinged at once", c.pinging.Load())
			}
		}
		verdicts, _ := m.Verdicts()
		failed := 0
		for _, v := range verdicts {
			if v.State == Failed {
				failed++
			}
		}
		if failed != c.clients {
			t.Errorf("%d of %d members have failed after three rounds", failed, c.clients)
		}
	})
}

// lateCluster answers each ping late, as it seems to a leader that is short of CPU.
type lateCluster struct {
	silentCluster
	delay time.Duration
	pings atomic.Int64
}

func (c *lateCluster) Reach(context.Context, string) bool {
	c.pings.Add(1)
	time.Sleep(c.delay)
	return true
}

func TestLateAnswersSlowExaminationsDown(t *testing.T) {
	const clients, seconds = 1000, 10
	for _, tc := range []struct {
		delay       time.Duration
		least, most int64 // examinations a second
	}{
		{time.Millisecond, 1500, 2100},
		{2 * step, 80, 110},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &lateCluster{silentCluster: silentCluster{clients: clients}, delay: tc.delay}
			m := NewMonitor(Config{Self: "leader", Cluster: c, Gossip: c, Logger: slog.New(slog.DiscardHandler)})
			var running sync.WaitGroup
			running.Go(func() { m.Run(t.Context()) })
			t.Cleanup(running.Wait)
			time.Sleep(seconds * time.Second)
			if n := c.pings.Load() / seconds; n < tc.least || n > tc.most {
				t.Errorf("answers after %v: %d examinations a second, want %d to %d", tc.delay, n, tc.least, tc.most)
			}
		})
	}
}
