package gossip

import (
	"bytes"
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"muster/contrib/testkit/testhost"
)

// An agent that restarts with another advertised address is soon known by it, although the old one still reaches it.
func TestAdvertisedAddressChanges(t *testing.T) {
	t.Parallel()
	testhost.NeedAddrs(t, "127.0.0.2")

	for _, tc := range []struct {
		name, member string
		wan          bool
		former       netip.Addr
	}{
		{name: "between datacenters", member: "moves.dc1", wan: true},
		{name: "the old one still leads here", member: "moves"},
		{name: "the host has lost the old one", member: "moves", former: netip.MustParseAddr("127.0.0.1")},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			in := func(dc string) func(*Config) {
				return func(c *Config) {
					if server(c); tc.wan {
						c.WAN, c.Datacenter, c.Timing = true, dc, Timing{}
					}
					c.Bind = netip.MustParseAddrPort("0.0.0.0:0")
					c.Advertise = netip.MustParseAddrPort("127.0.0.1:0")
					c.Keys = [][]byte{bytes.Repeat([]byte{1}, 16)}
				}
			}
			moves := agent("moves", in("dc1"), withDir(t.TempDir()))
			pools := form(t, moves, agent("b", in("dc2")), agent("c", in("dc3")))
			old := pools[0].Addr()
			stop(t, pools[0])
			moves.Bind = netip.AddrPortFrom(moves.Bind.Addr(), old.Port())
			moves.Advertise, moves.FormerAddr = netip.MustParseAddrPort("127.0.0.2:0"), tc.former
			back := start(t, moves)
			began := time.Now()
			for _, p := range append(pools[1:], back) {
				await(t, p, "the new address", func(m map[string]Member) bool {
					return len(m) == 3 && all(m, Alive) && m[tc.member].Addr == moves.Advertise.Addr()
				})
			}
			t.Logf("after %v", time.Since(began))
		})
	}
}

// Until memberlist knows this agent, messages about its earlier runs are refused.
func TestEarlierSelfIsRefused(t *testing.T) {
	p := newPool(t, agent("a"))
	alive := func(run uint64, at netip.AddrPort) error {
		m := p.selfMeta()
		m.Run = run
		data, err := m.encode()
		if err != nil {
			t.Fatal(err)
		}
		return (&delegate{p}).NotifyAlive(&memberlist.Node{Name: "a", Addr: at.Addr().AsSlice(), Port: at.Port(), Meta: data})
	}
	earlier := netip.MustParseAddrPort("127.0.0.9:8301")
	run := p.selfMeta().Run
	if err := alive(run, p.Addr()); err != nil {
		t.Errorf("its introduction: %v", err)
	}
	if alive(run-1, p.Addr()) == nil || alive(run-1, earlier) == nil {
		t.Error("a message of an earlier run was accepted")
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if err := alive(run-1, earlier); err != nil {
		t.Errorf("after startup the decision is left to memberlist: %v", err)
	}
}

func TestTwins(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, n *memoryNet) {
		at := func(ip string) func(*Config) {
			return func(c *Config) { c.Bind = netip.MustParseAddrPort(ip + ":8301") }
		}
		start(t, n.agent("web1", at("10.0.0.1")))
		start(t, n.agent("other", at("10.0.0.2")))
		copied := start(t, n.agent("web1", at("10.0.0.3")))
		for ip, want := range map[string]bool{"10.0.0.1": true, "10.0.0.2": false, "10.0.0.3": false, "10.0.0.4": false} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if got := copied.HasTwinAt(ctx, netip.MustParseAddr(ip)); got != want {
				t.Errorf("a twin at %s: %t, want %t", ip, got, want)
			}
			cancel()
		}
	})
}

// moveBesideRestart starts three servers and a client. It then moves s3, and restarts the client so that it learns the
// new address first.
func moveBesideRestart(t *testing.T, n *memoryNet) (s1, s2, moved *Pool) {
	var cfgs []Config
	for _, name := range []string{"s1", "s2", "s3"} {
		cfgs = append(cfgs, n.agent(name, server, defaultTiming))
	}
	pools := form(t, append(cfgs, n.agent("c1", defaultTiming))...)
	time.Sleep(10 * time.Second) // until all broadcasts have ended
	stop(t, pools[2])
	stop(t, pools[3])
	moved = start(t, n.agent("s3", server, defaultTiming))
	client := start(t, n.agent("c1", defaultTiming, func(c *Config) { c.Bind = pools[3].Addr() }))
	join(t, client, moved)
	join(t, moved, pools[0], pools[1])
	return pools[0], pools[1], moved
}

func TestWitnessTriesTheAddressInQuestion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, n *memoryNet) {
		s1, _, _ := moveBesideRestart(t, n)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if reached, reported := s1.AskWitness(ctx, "c1", "s3", false); reached || !reported {
			t.Errorf("the witness reported %v, and reached the old address %v", reported, reached)
		}
	})
}

// A member that accepts the new address at once does not end the attempts with the others.
func TestMovedAgentKeepsAsking(t *testing.T) {
	for range 5 { // it asks random members
		inVirtualTime(t, func(t *testing.T, n *memoryNet) {
			s1, s2, moved := moveBesideRestart(t, n)
			time.Sleep(2 * time.Second)
			s1.DeclareFailed("s3", byName(s1)["s3"].Run)
			time.Sleep(3 * time.Second)
			for _, p := range []*Pool{s1, s2} {
				if m := byName(p)["s3"]; m.Status != Alive || m.Addr != moved.Addr().Addr() {
					t.Errorf("%s has s3 %s at %s", p.cfg.Name, m.Status, m.Addr)
				}
			}
		})
	}
}

// A copy of a running agent takes nothing over, although a member that has just started believes it.
func TestCopyStaysOut(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, n *memoryNet) {
		pools := form(t, n.agent("s1", server, defaultTiming), n.agent("s2", server, defaultTiming), n.agent("s3", server, defaultTiming))
		copied := start(t, n.agent("s3", server, defaultTiming))
		join(t, start(t, n.agent("c1", defaultTiming)), copied)
		join(t, copied, pools[0], pools[1])
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			for _, p := range pools {
				if m := byName(p)["s3"]; m.Status != Alive || m.Addr != pools[2].Addr().Addr() {
					t.Fatalf("%s has s3 %s at %s", p.cfg.Name, m.Status, m.Addr)
				}
			}
		}
	})
}
