package agent

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/contrib/testkit/memnet"
)

// virtualT is a test in virtual time. Each agent that it starts runs on a host of its network in memory.
// An agent that is started with a plain *testing.T uses the real clock, and real sockets on loopback.
type virtualT struct {
	*testing.T
	net      *memnet.Network
	hosts    map[string]*virtualHost // by hostName
	names    map[netip.Addr]string   // of the hosts
	lastPort int
	records  sync.Map // the []netip.Addr of each DNS name
}

// virtualHost is a machine on the network of a virtualT.
type virtualHost struct {
	*memnet.Host
	addr netip.Addr
}

// inVirtualTime runs a test in which elections and timeouts take no real time.
func inVirtualTime(t *testing.T, test func(t *virtualT)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		// Virtual time stops when the test ends, but memberlist's last probe outlives its pool. This cleanup runs last.
		t.Cleanup(func() { time.Sleep(time.Minute) })

		test(&virtualT{T: t, net: memnet.New(1), hosts: map[string]*virtualHost{}, names: map[netip.Addr]string{}})
	})
}

// hostName returns the name of an agent's host: NODE in dc1, and NODE.DC elsewhere.
func hostName(node, dc string) string {
	if dc == "" || dc == "dc1" {
		return node
	}
	return node + "." + dc
}

// host returns the host with a name, and adds it at the first call.
func (t *virtualT) host(name string) *virtualHost {
	if t.hosts[name] == nil {
		addr := netip.AddrFrom4([4]byte{10, 9, 0, byte(len(t.hosts) + 1)})
		t.hosts[name] = &virtualHost{Host: t.net.AddHost(addr), addr: addr}
		t.names[addr] = name
	}
	return t.hosts[name]
}

// point makes a DNS name lead to some hosts.
func (t *virtualT) point(name string, hosts ...string) {
	var addrs []netip.Addr
	for _, host := range hosts {
		addrs = append(addrs, t.host(host).addr)
	}
	t.records.Store(name, addrs)
}

func (t *virtualT) resolve(_ context.Context, name string) ([]netip.Addr, error) {
	found, _ := t.records.Load(name)
	addrs, _ := found.([]netip.Addr)
	return addrs, nil
}

// freshPort returns a different port each time.
func (t *virtualT) freshPort() int {
	t.lastPort++
	return 10000 + t.lastPort
}

// listenOn opens a TCP port for a program that agents probe. In virtual time, the program runs on the named host.
func listenOn(t testing.TB, host string) net.Listener {
	t.Helper()
	listen := net.Listen
	addr := loopback
	if v, virtual := t.(*virtualT); virtual {
		listen = v.host(host).Start().Listen
		addr = v.host(host).addr
	}

	l, err := listen("tcp", netip.AddrPortFrom(addr, 0).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// cut drops the packets between the hosts that exist now, where isCut says so. As behind a failed switch, connections
// hang without an error. It replaces the earlier cut.
func (t *virtualT) cut(isCut func(from, to string) bool) {
	names := maps.Clone(t.names)
	t.net.SetFaults(memnet.Faults{Blocks: func(_ string, from, to netip.AddrPort) bool {
		return isCut(names[from.Addr()], names[to.Addr()])
	}})
}

// split cuts the links between the named hosts and all others.
func (t *virtualT) split(names ...string) {
	t.cut(func(from, to string) bool { return slices.Contains(names, from) != slices.Contains(names, to) })
}

// splitExceptFor is split, but one host keeps its links to both sides.
func (t *virtualT) splitExceptFor(host string, names ...string) {
	t.cut(func(from, to string) bool {
		return from != host && to != host && slices.Contains(names, from) != slices.Contains(names, to)
	})
}

// cutBetween cuts one link.
func (t *virtualT) cutBetween(a, b string) {
	t.cut(func(from, to string) bool { return (from == a && to == b) || (from == b && to == a) })
}

// cutOff isolates each of the datacenters. None of them may be dc1.
func (t *virtualT) cutOff(dcs ...string) {
	side := func(host string) string {
		if _, dc, _ := strings.Cut(host, "."); slices.Contains(dcs, dc) {
			return dc
		}
		return ""
	}
	t.cut(func(from, to string) bool { return side(from) != side(to) })
}

// cutWANGossip closes the WAN gossip ports of servers to everyone. Their other ports stay open.
func (t *virtualT) cutWANGossip(servers ...*testAgent) {
	closed := map[netip.AddrPort]bool{}
	for _, a := range servers {
		closed[a.node.WAN.Addr()] = true
	}
	t.net.SetFaults(memnet.Faults{Blocks: func(_ string, _, to netip.AddrPort) bool { return closed[to] }})
}

// heal ends the cut. Connections continue with their next retransmission.
func (t *virtualT) heal() { t.net.SetFaults(memnet.Faults{}) }
