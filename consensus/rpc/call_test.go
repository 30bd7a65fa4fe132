package rpc

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// cutFrom cuts an agent off from one server and counts its dials to it. They fail or, with hang, get no answer.
func cutFrom(addr string, hang bool, dials *atomic.Int64) func(*ForwarderConfig) {
	return func(cfg *ForwarderConfig) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, dc, to string) (net.Conn, error) {
			if to != addr {
				return dial(ctx, dc, to)
			}
			dials.Add(1)
			if hang {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return nil, errCut
		}
	}
}

// A client that reaches every server except the leader can write and read.
func TestRelay(t *testing.T) {
	for _, tc := range []struct {
		name   string
		hang   bool
		change func(c *cluster) func(*ForwarderConfig)
	}{
		{"connections refused", false, nil},
		{"connections hang", true, nil},
		{"it knows no leader", false, func(*cluster) func(*ForwarderConfig) { return fixedLeader("") }},
		{"it takes another server for the leader", false, func(c *cluster) func(*ForwarderConfig) { return fixedLeader(c.nodes[1].addr) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
				var dials atomic.Int64
				change := []func(*ForwarderConfig){cutFrom(c.nodes[0].addr, tc.hang, &dials)}
				if tc.change != nil {
					change = append(change, tc.change(c))
				}
				f := c.agent(nil, change...)
				for range 20 {
					if res, err := f.Apply(testwait.Context(t), set("k")); err != nil || !res.OK {
						t.Fatalf("%+v, %v", res, err)
					}
				}
				if n := len(c.written()); n != 20 {
					t.Errorf("%d commands in the log for 20 writes", n)
				}
				_, err := f.Apply(testwait.Context(t), &command.SetStatus{Node: "nobody", CheckID: "c", Status: catalog.Passing})
				if catalog.CodeOf(err) != catalog.NotFound {
					t.Errorf("the leader's refusal came as %v", err)
				}
				before := c.nodes[0].indexed.Load()
				if _, err := f.Read(testwait.Context(t), catalog.Consistent); err != nil || c.nodes[0].indexed.Load() == before {
					t.Errorf("%v; the leader was asked %d times", err, c.nodes[0].indexed.Load()-before)
				}
				if n := dials.Load(); n > 2 {
					t.Errorf("the leader was dialed %d times: it is known not to answer", n)
				}
			})
		})
	}
}

// If the reply from the leader to the relay is lost, the write is retried and applied once.
func TestRelayOfLostReply(t *testing.T) {
	c := newCluster(t, 3)
	lose, calls := failOnce(func(context.Context) error { c.nodes[0].ln.cut(); return nil })
	c.nodes[0].fault(faults{after: lose})
	f := c.agent(nil, cutFrom(c.nodes[0].addr, false, new(atomic.Int64)))
	if res, err := f.Apply(testwait.Context(t), create("k")); err != nil || !res.OK || calls.Load() < 2 {
		t.Errorf("%+v, %v after %d attempts", res, err, calls.Load())
	}
}

// misinformed is a member with a fixed, wrong view of the leader.
type misinformed struct {
	*node
	leader string
}

func (b *misinformed) LeaderWatch() (string, <-chan struct{}) { return b.leader, nil }
func (b *misinformed) IsLeader() bool                         { return false }

// A request is relayed only once between servers that take each other for the leader.
func TestOneRelay(t *testing.T) {
	c := newCluster(t, 3)
	c.lead("")
	for i, n := range c.nodes {
		next := c.nodes[(i+1)%3]
		b := &misinformed{n, next.addr}
		n.server.cfg.Member = b
		n.relay = c.agent(nil, fixedLeader(next.addr))
	}
	f := c.agent(nil)
	for _, tc := range []struct {
		relay bool
		names int // index of the server that the reply names as the leader
	}{{false, 1}, {true, 2}} {
		r, _, err := f.callUntilDeposed(testwait.Context(t), c.nodes[0].addr, query{path: pathIndex, params: url.Values{"mode": {"default"}}, relay: tc.relay})
		if err != nil || r.Effect != effectNotLeader || r.Leader != c.nodes[tc.names].addr {
			t.Errorf("relay %t: %+v, %v", tc.relay, r, err)
		}
	}
	if n := c.nodes[2].ln.accepted(); n != 0 {
		t.Errorf("the third server was asked %d times", n)
	}
}

// If no server reaches the leader, the client's error says whether the write may have happened.
func TestRelayFails(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		for _, n := range c.nodes {
			n.relay = c.agent(nil, cutFrom(c.nodes[0].addr, false, new(atomic.Int64)))
		}
		f := c.agent(nil, cutFrom(c.nodes[0].addr, false, new(atomic.Int64)))
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_, err := f.Apply(ctx, set("k"))
		if catalog.CodeOf(err) != catalog.Unavailable || errors.Is(err, command.ErrOutcomeUnknown) == errors.Is(err, command.ErrNothingWritten) {
			t.Error(err)
		}
		if n := len(c.written()); n > 0 {
			t.Errorf("%d commands were written", n)
		}
	})
}

// A server that has no leader while the others have one can still write, after a delay.
func TestServerWithoutLeaderRelays(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
		lonely := c.nodes[2]
		f := c.agent(lonely, func(cfg *ForwarderConfig) { cfg.Member = &misinformed{node: lonely} })
		if res, err := f.Apply(testwait.Context(t), set("k")); err != nil || !res.OK {
			t.Errorf("%+v, %v", res, err)
		}
	})
}

func TestTarget(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.nodes[0].addr
	client := c.agent(nil)
	server := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Member = &misinformed{node: c.nodes[1]} })
	others := slices.DeleteFunc(client.balancer.order(c.Peers()), func(a string) bool { return a == leader })
	expect := func(f *Forwarder, leader string, attempt int, addr string, relay bool) {
		t.Helper()
		if got, relayed := f.target(leader, attempt); got != addr || relayed != relay {
			t.Errorf("leader %q, attempt %d: %q, relay %t; want %q, %t", leader, attempt, got, relayed, addr, relay)
		}
	}
	expect(client, leader, 0, leader, false)
	expect(client, leader, 1, others[0], true)
	expect(client, leader, 2, leader, false)
	expect(client, leader, 3, others[1], true)
	client.leaderBreaker.record(leader, false)
	expect(client, leader, 0, others[0], true)
	client.leaderBreaker.record(others[0], false)
	expect(client, leader, 0, others[1], true)
	expect(server, leader, 0, leader, false)
	expect(server, "", 0, "", false)
	expect(server, "", 7, "", false)
	expect(server, "", 9, "", false)
	if addr, relay := server.target("", 8); addr == "" || addr == c.nodes[1].addr || !relay {
		t.Errorf("a server without a leader targets %q, relay %t", addr, relay)
	}
	alone := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers = func() []string { return nil } })
	expect(alone, leader, 1, leader, false)
	expect(alone, "", 1, "", false)
}

// Some time after a failure the breaker allows direct requests again, one at a time.
func TestBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBreaker()
		if !d.allow("a") || d.failing("a") {
			t.Error("nothing has happened yet")
		}
		d.record("a", false)
		if d.allow("a") || !d.failing("a") || !d.allow("b") {
			t.Error("just failed")
		}
		time.Sleep(avoidFor)
		if !d.allow("a") || d.allow("a") {
			t.Error("want exactly one trial request")
		}
		time.Sleep(connectTimeout)
		if !d.allow("a") {
			t.Error("no new trial after a trial request that never returned")
		}
		d.record("a", true)
		if !d.allow("a") || d.failing("a") {
			t.Error("it answers")
		}
		d.record("a", false)
		time.Sleep(11 * avoidFor)
		d.record("b", false)
		if len(d.failedAt) != 1 {
			t.Errorf("%d servers are remembered", len(d.failedAt))
		}
	})
}
