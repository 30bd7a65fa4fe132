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
	"time"
)

// memoryNet is a network in memory that loses packets, and delays what it carries. In a bubble of synctest it does so in virtual time.
type memoryNet struct {
	loss     float64
	delay    time.Duration // of a packet, one way, at most; half of it at least
	mute     atomic.Bool   // all packets are lost, and streams work
	attached atomic.Int32

	mu     sync.Mutex
	ports  map[string]*port
	random *rand.Rand
}

// port is where one agent is plugged in. It is a [Transport].
type port struct {
	net     *memoryNet
	addr    netip.AddrPort
	packets chan *Packet
	streams chan net.Conn
	state   atomic.Int32
	sent    traffic
}

// traffic counts what a port sent, retries and headers of the network not included.
type traffic struct{ packets, bytes atomic.Int64 }

const (
	running = iota
	killed  // its kernel refuses connections
	cutOff  // nothing answers
	backlog = 256
)

// newMemoryNet returns a network that loses the given share of packets. It must be created before its agents.
func newMemoryNet(t *testing.T, loss float64) *memoryNet {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // runs after the pools have closed: lets memberlist's last probes end
	return &memoryNet{loss: loss, delay: time.Millisecond, ports: map[string]*port{}, random: rand.New(rand.NewPCG(1, 2))}
}

// attach is a config option that connects an agent to the network, at a new address.
func (n *memoryNet) attach(c *Config) {
	p := n.plug(int(n.attached.Add(1)))
	c.Bind, c.Transport = p.addr, p
}

// float returns a seeded random number in [0, 1).
func (n *memoryNet) float() float64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64()
}

// plug returns the port with a number.
func (n *memoryNet) plug(i int) *port {
	p := &port{
		net: n, addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 8301),
		packets: make(chan *Packet, backlog), streams: make(chan net.Conn, backlog),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[p.addr.String()] = p
	return p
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

// Shutdown implements Transport. What is under way is lost.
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
	b = slices.Clone(b)
	time.AfterFunc(p.net.lag(), func() {
		if to.state.Load() != running {
			return
		}
		select {
		case to.packets <- &Packet{Buf: b, From: net.UDPAddrFromAddrPort(p.addr), Timestamp: time.Now()}:
		default: // as a full socket buffer does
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
	near, far := net.Pipe()
	select {
	case to.streams <- counted{far, &to.sent}:
		return counted{near, &p.sent}, nil
	default:
		return nil, errors.Join(errors.New("connection refused"), near.Close(), far.Close())
	}
}

// counted is a connection whose bytes are counted.
type counted struct {
	net.Conn
	sent *traffic
}

func (c counted) Write(b []byte) (int, error) {
	c.sent.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}
