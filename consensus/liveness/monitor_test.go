package liveness

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/wait"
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

func TestWhatANewLeaderContinuesFrom(t *testing.T) {
	const id, otherID = "11111111-1111-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"
	s := state.New()
	_, err := s.Apply(1, &command.Register{
		Node:   catalog.Node{Name: "listed", ID: id, Address: "10.0.0.1"},
		Checks: []*catalog.Check{health.NodeCheck("listed", health.Alive)},
	})
	if err != nil {
		t.Fatal(err)
	}

	for name, tc := range map[string]struct {
		member Member
		want   State
	}{
		"gossip alone fails no node":         {Member{Name: "listed", ID: id, Dead: true}, Unknown},
		"a new host needs evidence":          {Member{Name: "new", ID: otherID}, Unknown},
		"a dead host was deregistered":       {Member{Name: "removed", ID: otherID, Dead: true}, Failed},
		"another node has a dead one's name": {Member{Name: "listed", ID: otherID, Dead: true}, Failed},
	} {
		if got := recordedState(s.Snapshot(), tc.member); got != tc.want {
			t.Errorf("%s: the state is %d, want %d", name, got, tc.want)
		}
	}
}

// returningCluster has one server, whose clients are all silent from gone to back. From then on the living ones answer
// pings, and renew their leases one by one.
type returningCluster struct {
	silentCluster
	gone, back time.Time
	living     int // the first clients
	failed     sync.Map
}

func (c *returningCluster) Members() ([]Member, <-chan struct{}) {
	all, _ := c.silentCluster.Members()
	return append(all, Member{Name: "server", ID: "leader", Server: true, Reports: "server:8300"}), nil
}

func (c *returningCluster) Reach(ctx context.Context, name string) bool {
	if n, _ := strconv.Atoi(strings.TrimPrefix(name, "host")); n >= c.living {
		return c.network.Reach(ctx, name)
	}
	return wait.Sleep(ctx, max(2*step, time.Until(c.back))) == nil
}

func (c *returningCluster) AskWitness(ctx context.Context, _, name string, _ bool) (reached, reported bool) {
	if n, _ := strconv.Atoi(strings.TrimPrefix(name, "host")); n >= c.living {
		return false, wait.Sleep(ctx, 4*step) == nil
	}

	reached = c.Reach(ctx, name)
	return reached, reached
}

func (c *returningCluster) Leases(ctx context.Context, _ Member, _ uint64) (Leases, error) {
	err := wait.Sleep(ctx, 40*ms)

	leased := min(c.living, int(time.Since(c.back)/(8*ms)))
	if time.Now().Before(c.gone) {
		leased = c.clients
	}

	var holders []Holder
	for n := range leased {
		holders = append(holders, HolderOf(fmt.Sprint("host", n), netip.Addr{}.String()))
	}
	slices.Sort(holders)

	return Leases{Version: uint64(len(holders) + 1), Holders: holders}, err
}

func (*returningCluster) Limits() Limits {
	return Limits{Silence: DefaultSilence, CutOff: 30 * time.Second}
}

func (c *returningCluster) DeclareFailed(name string, _ uint64) { c.failed.Store(name, true) }

func TestOnlyDeadHostsFailAfterAPause(t *testing.T) {
	for _, row := range []struct{ clients, dead int }{{10, 1}, {700, 0}, {1700, 3}} {
		synctest.Test(t, func(t *testing.T) {
			c := &returningCluster{gone: time.Now().Add(time.Second), living: row.clients - row.dead}
			c.back = c.gone.Add(time.Second)
			c.clients = row.clients

			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()
			NewMonitor(Config{Self: "leader", Cluster: c, Gossip: c, Logger: slog.New(slog.DiscardHandler)}).Run(ctx)

			failed := 0
			for range c.failed.Range {
				failed++
			}
			if failed != row.dead {
				t.Errorf("%d of %d hosts fail, and %d are dead", failed, row.clients, row.dead)
			}
		})
	}
}
