package gossip

import (
	"bytes"
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// An agent that restarts with another advertised address is soon known by it, although the old one still reaches it.
func TestAdvertisedAddressChanges(t *testing.T) {
	t.Parallel()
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
