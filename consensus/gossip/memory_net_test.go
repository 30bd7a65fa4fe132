package gossip

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// memoryNet is an in-memory network that drops and delays packets. It works in virtual time.
type memoryNet struct {
	loss     float64
	delay    time.Duration // a packet takes between half of this and all of it, one way
	mute     atomic.Bool   // drops all packets; streams still work
	attached atomic.Int32

	mu     sync.Mutex
	ports  map[string]*port
	random *rand.Rand
}

// port is one agent's [Transport] on a memoryNet.
type port struct {
	net     *memoryNet
	addr    netip.AddrPort
	packets chan *Packet
	streams chan net.Conn
	state   atomic.Int32
	starved atomic.Pointer[starvation] // nil if it runs normally
	sent    traffic
}

// traffic counts what a port sent, without IP and TCP overhead.
type traffic struct{ packets, bytes atomic.Int64 }

const (
	running = iota
	killed  // its kernel refuses connections
	cutOff  // nothing answers
	backlog = 256
)

// newMemoryNet returns a network that loses the given share of packets.
func newMemoryNet(loss float64) *memoryNet {
	return &memoryNet{loss: loss, delay: time.Millisecond, ports: map[string]*port{}, random: rand.New(rand.NewPCG(1, 2))}
}

// inVirtualTime runs a test in a synctest bubble, with a network that loses nothing.
func inVirtualTime(t *testing.T, test func(*testing.T, *memoryNet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // runs after the pools have closed: lets memberlist's last probes end
		test(t, newMemoryNet(0))
	})
}

// unplugged is a placeholder Transport. newPool replaces it with a new port, so that a Config can be started twice.
type unplugged struct {
	Transport
	net *memoryNet
}

// agent returns the configuration of a test agent on this network.
func (n *memoryNet) agent(name string, change ...func(*Config)) Config {
	cfg := agent(name, change...)
	cfg.Transport = unplugged{net: n}
	return cfg
}

// float returns a seeded random number in [0, 1).
func (n *memoryNet) float() float64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64()
}

// plug creates a port at an address. Port 0 picks an unused one.
func (n *memoryNet) plug(addr netip.AddrPort) *port {
	if addr.Port() == 0 {
		addr = netip.AddrPortFrom(addr.Addr(), uint16(10_000+n.attached.Add(1)))
	}
	p := &port{net: n, addr: addr, packets: make(chan *Packet, backlog), streams: make(chan net.Conn, backlog)}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[addr.String()] = p
	return p
}

// starvation delays and drops a port's packets in both directions, and delays its streams. That is how an agent
// without enough CPU time looks to others.
type starvation struct {
	maxDelay time.Duration
	drop     float64
	hits     atomic.Int64 // packets delayed or dropped
}

// starve returns the extra delay at a port, and whether it drops a packet.
func (p *port) starve() (delay time.Duration, drop bool) {
	s := p.starved.Load()
	if s == nil {
		return 0, false
	}
	s.hits.Add(1)
	return time.Duration(p.net.float() * float64(s.maxDelay)), p.net.float() < s.drop
}

func (n *memoryNet) find(addr string) *port {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ports[addr]
}

func (n *memoryNet) lag() time.Duration { return time.Duration(float64(n.delay) * (1 + n.float()) / 2) }

func (p *port) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.addr.Addr().AsSlice(), int(p.addr.Port()), nil
}

func (p *port) Addr() netip.AddrPort { return p.addr }

func (p *port) PacketCh() <-chan *Packet { return p.packets }

func (p *port) StreamCh() <-chan net.Conn { return p.streams }

// Shutdown implements Transport. Packets in flight are lost.
func (p *port) Shutdown() error {
	p.state.CompareAndSwap(running, killed)
	return nil
}

func (p *port) WriteTo(b []byte, addr string) (time.Time, error) {
	now, to := time.Now(), p.net.find(addr)
	if p.state.Load() != running {
		return now, nil
	}
	p.sent.packets.Add(1)
	p.sent.bytes.Add(int64(len(b)))
	if to == nil || p.net.mute.Load() || p.net.float() < p.net.loss {
		return now, nil
	}
	out, lostOut := p.starve()
	in, lostIn := to.starve()
	if lostOut || lostIn {
		return now, nil
	}
	b = slices.Clone(b)
	time.AfterFunc(out+p.net.lag()+in, func() {
		if to.state.Load() != running {
			return
		}
		select {
		case to.packets <- &Packet{Buf: b, From: net.UDPAddrFromAddrPort(p.addr), Timestamp: time.Now()}:
		default: // like a full socket buffer
		}
	})
	return now, nil
}

func (p *port) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to := p.net.find(addr)
	time.Sleep(2 * p.net.lag())
	switch {
	case to == nil || to.state.Load() == killed || p.state.Load() != running:
		return nil, errors.New("connection refused")
	case to.state.Load() == cutOff:
		time.Sleep(timeout)
		return nil, errors.New("connection timed out")
	}
	out, _ := p.starve()
	in, _ := to.starve()
	time.Sleep(out + in)
	near, far := net.Pipe()
	select {
	case to.streams <- countedConn{far, &to.sent}:
		return countedConn{near, &p.sent}, nil
	default:
		return nil, errors.Join(errors.New("connection refused"), near.Close(), far.Close())
	}
}

// countedConn counts the bytes written to a connection.
type countedConn struct {
	net.Conn
	sent *traffic
}

func (c countedConn) Write(b []byte) (int, error) {
	c.sent.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}
