package gossip

import (
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/contrib/testkit/memnet"
)

// memoryNet is a [memnet.Network] with one host per agent. It works in virtual time, and loses only UDP packets.
type memoryNet struct {
	network *memnet.Network
	loss    float64     // set it before the first agent starts
	mute    atomic.Bool // drops all packets; streams still work
	hosts   map[netip.Addr]*memnet.Host
}

// inVirtualTime runs a test in a synctest bubble, with a network that loses nothing.
func inVirtualTime(t *testing.T, test func(*testing.T, *memoryNet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // runs after the pools have closed: lets memberlist's last probes end
		n, random := &memoryNet{network: memnet.New(1), hosts: map[netip.Addr]*memnet.Host{}}, rand.New(rand.NewPCG(1, 2))
		n.network.SetFaults(memnet.Faults{Blocks: func(protocol string, _, _ netip.AddrPort) bool {
			return protocol == "udp" && (n.mute.Load() || random.Float64() < n.loss)
		}})
		test(t, n)
	})
}

// agent returns the configuration of a test agent on this network. Unless a change sets Bind, it gets a new host, and
// a new port at each start.
func (n *memoryNet) agent(name string, change ...func(*Config)) Config {
	cfg := agent(name, change...)
	if cfg.Bind == loopback {
		number := len(n.hosts) + 1
		cfg.Bind = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(number >> 8), byte(number)}), 0)
	}
	ip := cfg.Bind.Addr()
	if n.hosts[ip] == nil {
		n.hosts[ip] = n.network.AddHost(ip)
	}
	cfg.Network = &machine{Process: n.hosts[ip].Start(), host: n.hosts[ip]}
	return cfg
}

// machine is an agent's process and its host.
type machine struct {
	*memnet.Process
	host  *memnet.Host
	ended atomic.Bool
}

// kill ends the process. Its host refuses connections.
func (m *machine) kill() {
	m.ended.Store(true)
	m.Kill()
}

// cutOff makes the host silent.
func (m *machine) cutOff() {
	m.ended.Store(true)
	m.host.PowerOff()
}
