package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

func TestSplitAddress(t *testing.T) {
	for in, want := range map[string]string{
		"10.0.0.1": "10.0.0.1 8301", "10.0.0.1:99": "10.0.0.1 99", "host": "host 8301", "host.example:99": "host.example 99",
		"::1": "::1 8301", "[::1]": "::1 8301", "[::1]:99": "::1 99", "fe80::1%eth0": "fe80::1%eth0 8301", "[fe80::1%eth0]": "fe80::1%eth0 8301", "[fe80::1%eth0]:99": "fe80::1%eth0 99", " host ": "host 8301",
		"": "empty", "host:": "not host:port", "host:0": "not host:port", "host:http": "not host:port", "host:70000": "not host:port", ":99": "not host:port", "a:b:c": "too many colons", "[]": "missing port",
	} {
		host, port, err := splitAddress(in, 8301)
		if got := fmt.Sprint(host, " ", port); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %s, %v, want %s", in, got, err, want)
		}
	}
}

// A name stands for all its addresses. Dead addresses and this agent's own do not fail the join.
func TestJoinNames(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "127.0.0.2", "127.0.0.3")

	dead, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	deadAt := dead.Addr().String()
	if err := dead.Close(); err != nil {
		t.Fatal(err)
	}
	b := start(t, agent("b"))
	// A name has one port, so the others listen on b's port, at other loopback addresses.
	at := func(ip string) func(*Config) {
		return func(c *Config) { c.Bind = netip.AddrPortFrom(netip.MustParseAddr(ip), b.Addr().Port()) }
	}
	start(t, agent("c", at("127.0.0.2")))
	a := start(t, agent("a", func(c *Config) {
		c.Resolve = func(_ context.Context, host string) ([]netip.Addr, error) {
			switch host {
			case "agents.example":
				return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("::ffff:127.0.0.2"), netip.MustParseAddr("127.0.0.3")}, nil
			case "empty.example":
				return nil, nil
			}
			return nil, errors.New("no such host")
		}
	}))
	n, err := a.Join(t.Context(), []string{fmt.Sprint("agents.example:", b.Addr().Port()), "missing.example", deadAt, a.Addr().String()})
	if n != 2 || err != nil {
		t.Errorf("%d answered, %v", n, err)
	}
	await(t, b, "all three", func(m map[string]Member) bool { return len(m) == 3 && all(m, Alive) })

	n, err = a.Join(t.Context(), []string{"missing.example", "empty.example", deadAt, "bad:port:x"})
	for _, want := range []string{"missing.example: no such host", "empty.example: has no address", deadAt, "too many colons"} {
		if n != 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d answered, %v, without %q", n, err, want)
		}
	}
	if _, err = a.Join(t.Context(), []string{a.Addr().String()}); !errors.Is(err, ErrOnlySelf) {
		t.Errorf("join to itself: %v", err)
	}
}

func TestJoinForever(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var j logBuffer
		a, b := start(t, network.agent("a", withLog(&j))), start(t, network.agent("b"))
		var asked atomic.Int32
		addrs := func() []string {
			if asked.Add(1) < 20 {
				return []string{"127.0.0.1:1"}
			}
			return []string{b.Addr().String()}
		}
		if err := a.JoinForever(t.Context(), addrs, time.Millisecond, 3); err == nil || !strings.Contains(err.Error(), "gave up after 3 tries") || asked.Load() != 3 {
			t.Errorf("%v after %d tries", err, asked.Load())
		}
		if err := a.JoinForever(t.Context(), addrs, time.Millisecond, 0); err != nil || asked.Load() != 20 {
			t.Errorf("%v after %d tries", err, asked.Load())
		}
		awaitStatus(t, b, "a", Alive)
		if n := len(j.lines("cannot join yet")); n == 0 || n > 2 {
			t.Errorf("%d log lines for 19 failures", n)
		}
		ctx, cancel := context.WithCancel(t.Context())
		never := func() []string { cancel(); return []string{"127.0.0.1:1"} }
		if err := a.JoinForever(ctx, never, time.Hour, 0); !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled: %v", err)
		}
	})
}

// A client that has found a server in another way stops trying. A server goes on, because the others may be apart.
func TestJoinForeverAfterJoiningOtherwise(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		server := func(is bool) func(*Config) { return func(c *Config) { c.Server, c.RPCPort = is, 8300 } }
		pools := form(t, network.agent("s1", server(true)), network.agent("s2", server(true)), network.agent("client", server(false)))
		for i, wantsError := range map[int]bool{1: true, 2: false} {
			err := pools[i].JoinForever(t.Context(), func() []string { return []string{"127.0.0.1:1"} }, time.Millisecond, 3)
			if (err != nil) != wantsError || (pools[i].JoinError() != nil) != wantsError {
				t.Errorf("agent %d: %v", i, err)
			}
		}
	})
}

// The only server is rebuilt at another address, to which the name in retry_join then leads.
func TestSeekServers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("s1", server), network.agent("client", func(c *Config) { c.Server = false }))
		client := pools[1]

		var named atomic.Pointer[Pool]
		var asked atomic.Int32
		named.Store(pools[0])
		go client.SeekServers(t.Context(), func() []string {
			asked.Add(1)
			return []string{named.Load().Addr().String()}
		}, time.Second)

		time.Sleep(time.Minute)
		if n := asked.Load(); n != 0 {
			t.Errorf("%d tries while a server is alive", n)
		}

		stop(t, pools[0])
		time.Sleep(3 * time.Minute)
		if n := asked.Load(); n < 5 || n > 20 {
			t.Errorf("%d tries in three minutes without a server, want 5 to 20", n)
		}

		named.Store(start(t, network.agent("s1", server, func(c *Config) { c.ID = "rebuilt" })))
		time.Sleep(2 * maxSeekDelay)
		if m := byName(client)["s1"]; m.ID != "rebuilt" || m.Status != Alive {
			t.Errorf("the client knows %+v, want the rebuilt server", m)
		}
	})
}

// Join returns when its context ends, and Close cancels the attempt, even if the peer never answers.
func TestJoinSilentPeer(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	a := start(t, agent("a", func(c *Config) { c.Timing.StreamTimeout = time.Hour }))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := a.Join(ctx, []string{mute.Addr().String()}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	stop(t, a)
}

// Two agents may not share a name or an ID. The second one's Join fails, and the first keeps it.
func TestNameConflict(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var j logBuffer
		pools := form(t, network.agent("a", withLog(&j)), network.agent("b"))
		for name, cfg := range map[string]Config{
			"name": network.agent("a", func(c *Config) { c.ID = "thief" }),
			"id":   network.agent("thief", func(c *Config) { c.ID = "id-of-a" }),
		} {
			thief := start(t, cfg)
			for _, p := range pools {
				if n, err := thief.Join(t.Context(), []string{p.Addr().String()}); n != 0 || !errors.Is(err, ErrNameTaken) || !strings.Contains(err.Error(), "id-of-a") || !strings.Contains(err.Error(), "thief") {
					t.Errorf("same %s: %d, %v", name, n, err)
				}
			}
			for _, p := range pools {
				if m := byName(p); len(m) != 2 || m["a"].ID != "id-of-a" || m["a"].Addr != pools[0].Addr().Addr() {
					t.Errorf("same %s: %s has %+v", name, p.cfg.Name, m)
				}
			}
			stop(t, thief)
		}
		testwait.Until(t, "one line of the conflict", func() bool { return len(j.lines("gossip member refused", "id-of-a", "thief")) == 1 })

		stop(t, pools[0]) // the name is free
		awaitStatus(t, pools[1], "a", Failed)
		heir := start(t, network.agent("a", func(c *Config) { c.ID = "heir" }))
		join(t, heir, pools[1])
		await(t, pools[1], "the heir", func(m map[string]Member) bool { return m["a"].ID == "heir" && m["a"].Status == Alive })
	})
}

// An agent restarts at another address before its failure is detected.
func TestMoved(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		pools := form(t, network.agent("a"), network.agent("b"), network.agent("c"))
		stop(t, pools[2])
		moved := start(t, network.agent("c"))
		join(t, moved, pools[0])
		for _, p := range []*Pool{moved, pools[0], pools[1]} {
			await(t, p, "c at its new address", func(m map[string]Member) bool { return all(m, Alive) && m["c"].Addr == moved.Addr().Addr() })
		}
	})
}

// A pool refuses agents of another datacenter and of the other kind of pool.
func TestWrongPoolIsRefused(t *testing.T) {
	wan := func(dc string) func(*Config) { return func(c *Config) { server(c); c.WAN, c.Datacenter = true, dc } }
	lan := start(t, agent("a"))
	one, two := start(t, agent("a", wan("dc1"))), start(t, agent("a", wan("dc2"), func(c *Config) { c.ID = "other" }))
	for _, tc := range []struct {
		cfg  Config
		to   *Pool
		want string
	}{
		{agent("x", func(c *Config) { c.Datacenter = "dc2" }), lan, `is of datacenter "dc1", this agent is of "dc2"`},
		{agent("x", wan("dc1")), lan, "gossips in the pool of one datacenter"},
		{agent("x"), one, "gossips in the pool of all datacenters"},
	} {
		p := start(t, tc.cfg)
		if n, err := p.Join(t.Context(), []string{tc.to.Addr().String()}); n != 0 || err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%d, %v, want %q", n, err, tc.want)
		}
		if len(p.Members()) != 1 || len(tc.to.Members()) != 1 {
			t.Errorf("%s: both know one another", tc.want)
		}
		if away := p.ForeignAgent(); (away != nil && strings.Contains(away.Reason, tc.want)) != strings.Contains(tc.want, "this agent is of") {
			t.Errorf("%s: ForeignAgent returned %+v", tc.want, away)
		}
	}
	join(t, one, two)
	for _, p := range []*Pool{one, two} {
		await(t, p, "both datacenters", func(m map[string]Member) bool { return m["a.dc1"].Status == Alive && m["a.dc2"].Status == Alive })
	}
}

// An agent that has lost all its peers logs how to rejoin them.
func TestJoinLogsRemedy(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		var j logBuffer
		a, b := start(t, network.agent("a", withLog(&j))), start(t, network.agent("b"))
		nobody := func() []string { return []string{"127.0.0.1:1"} }
		_ = a.JoinForever(t.Context(), nobody, time.Millisecond, 3)
		if len(j.lines("remedy")) > 0 {
			t.Error("a remedy was logged for an agent that never had peers")
		}
		if _, err := a.Join(t.Context(), []string{b.Addr().String()}); err != nil {
			t.Fatal(err)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, a, "b", Failed)
		if !a.lostAll() {
			t.Error("the only other agent is dead")
		}
	})
}
