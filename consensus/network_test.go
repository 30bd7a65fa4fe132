package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/contrib/testkit/memnet"
)

// network connects servers in memory, so it works in virtual time. Each server is a process with a loopback address on
// one host, so nothing takes time.
type network struct {
	host *memnet.Host

	mu          sync.Mutex
	partitioned map[link]bool
	conns       map[link][]net.Conn // the dialing ends
}

// link is an unordered pair of addresses.
type link struct{ a, b string }

func linkOf(a, b string) link { return link{min(a, b), max(a, b)} }

func newNetwork() *network {
	return &network{host: memnet.New(1).AddHost(netip.MustParseAddr("192.0.2.1")), partitioned: map[link]bool{}, conns: map[link][]net.Conn{}}
}

var lastHost atomic.Uint32

// listen opens a port at address, or at an address never used before if that is empty.
func (n *network) listen(address string) *port {
	if address == "" {
		host := lastHost.Add(1)
		address = fmt.Sprintf("127.1.%d.%d:8300", byte(host>>8), byte(host))
	}
	process := n.host.Start()
	l, err := process.Listen("tcp", address)
	if err != nil {
		panic(err)
	}
	return &port{Listener: l, net: n, address: address, process: process}
}

// partition cuts or restores the link between two addresses. Cutting it closes its connections, so nothing that is
// sent during a partition arrives after it.
func (n *network) partition(cut bool, a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := linkOf(a, b)
	n.partitioned[l] = cut
	if cut {
		for _, c := range n.conns[l] {
			c.Close()
		}
		delete(n.conns, l)
	}
}

// port is one server's raftnet.Port.
type port struct {
	net.Listener
	net     *network
	address string
	process *memnet.Process
}

var errPartitioned = errors.New("partitioned by the test")

func (p *port) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := p.process.Dial(context.Background(), &net.Dialer{Timeout: timeout}, "tcp", addr)
	if err != nil {
		return nil, err
	}
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	l := linkOf(p.address, addr)
	if p.net.partitioned[l] {
		c.Close()
		return nil, errPartitioned
	}
	p.net.conns[l] = append(p.net.conns[l], c)
	return c, nil
}

// freeze acts like SIGSTOP on the server's sockets until thaw is called or the test ends. Raft could not shut down
// otherwise.
func (p *port) freeze(t testing.TB) (thaw func()) {
	p.process.Pause()
	t.Cleanup(p.process.Resume)
	return p.process.Resume
}
