package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/catalog/pkg/notify"
)

// network is an in-memory network with partitions. Unlike sockets, it works in virtual time.
type network struct {
	mu          sync.Mutex
	ports       map[string]*port
	partitioned map[link]bool
	conns       map[link][]*memConn // the dialing ends
}

// link is an unordered pair of addresses.
type link struct{ a, b string }

func linkOf(a, b string) link { return link{min(a, b), max(a, b)} }

func newNetwork() *network {
	return &network{ports: map[string]*port{}, partitioned: map[link]bool{}, conns: map[link][]*memConn{}}
}

var lastHost atomic.Uint32

// listen opens a port at address, or at an address never used before if that is empty.
func (n *network) listen(address string) *port {
	if address == "" {
		host := lastHost.Add(1)
		address = fmt.Sprintf("127.1.%d.%d:8300", byte(host>>8), byte(host))
	}
	p := &port{net: n, address: address, backlog: make(chan *memConn, 1024), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ports[address] != nil {
		panic("address already in use: " + address)
	}
	n.ports[address] = p
	return p
}

// partition cuts or restores the link between two addresses. Cutting it closes its connections.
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

// freezer blocks its callers while it is frozen. The zero value is not frozen.
type freezer struct{ gate writeGate }

func (f *freezer) wait() { _ = f.gate.wait(context.Background()) }

// freeze blocks callers of wait until thaw is called or the test ends. Raft could not shut down otherwise.
func (f *freezer) freeze(t testing.TB) (thaw func()) {
	open, _ := f.gate.close()
	thaw = sync.OnceFunc(open)
	t.Cleanup(thaw)
	return thaw
}

// port is one server's raftnet.Port. While it is frozen, it accepts connections and data but reads nothing and dials
// nobody, like a process after SIGSTOP.
type port struct {
	freezer
	net     *network
	address string
	backlog chan *memConn
	closed  chan struct{}
}

var errPartitioned = errors.New("partitioned by the test")

func (p *port) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(p.address)) }

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.backlog:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) Close() error {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if p.net.ports[p.address] != p {
		return net.ErrClosed
	}
	delete(p.net.ports, p.address)
	close(p.closed)
	for {
		select {
		case c := <-p.backlog:
			c.Close()
		default:
			return nil
		}
	}
}

func (p *port) Dial(addr string, _ time.Duration) (net.Conn, error) {
	p.wait()
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	l, peer := linkOf(p.address, addr), p.net.ports[addr]
	switch {
	case peer == nil:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	case p.net.partitioned[l]:
		return nil, errPartitioned
	}
	up, down := &memPipe{}, &memPipe{}
	near := &memConn{in: down, out: up, local: p.Addr(), remote: peer.Addr()}
	peer.backlog <- &memConn{in: up, out: down, local: peer.Addr(), remote: p.Addr(), acceptedBy: peer}
	p.net.conns[l] = append(p.net.conns[l], near)
	return near, nil
}

// memPipe is one direction of a connection. Its buffer is unbounded, so writes never block.
type memPipe struct {
	changed notify.Notifier

	mu                         sync.Mutex
	data                       bytes.Buffer
	deadline                   time.Time
	readerClosed, writerClosed bool
}

// update changes the pipe and wakes its reader.
func (p *memPipe) update(change func()) {
	p.mu.Lock()
	change()
	p.mu.Unlock()
	p.changed.Notify()
}

// tryRead returns 0 and no error if the reader has to wait.
func (p *memPipe) tryRead(b []byte) (n int, deadline time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.readerClosed:
		err = &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
	case !p.deadline.IsZero() && !time.Now().Before(p.deadline):
		err = &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
	case p.data.Len() > 0:
		n, err = p.data.Read(b)
	case p.writerClosed:
		err = io.EOF
	}
	return n, p.deadline, err
}

// memConn is one end of an in-memory connection. It fails with the errors of a TCP connection.
type memConn struct {
	in, out       *memPipe
	local, remote net.Addr
	acceptedBy    *port // nil at the dialing end
}

func (c *memConn) Read(b []byte) (int, error) {
	if c.acceptedBy != nil {
		defer c.acceptedBy.wait()
	}
	for {
		changed := c.in.changed.Changed()
		n, deadline, err := c.in.tryRead(b)
		if n > 0 || err != nil || len(b) == 0 {
			return n, err
		}
		var timeout <-chan time.Time
		if !deadline.IsZero() {
			timeout = time.After(time.Until(deadline))
		}
		select {
		case <-changed:
		case <-timeout:
		}
	}
}

func (c *memConn) Write(b []byte) (n int, err error) {
	c.out.update(func() {
		switch {
		case c.out.writerClosed:
			err = &net.OpError{Op: "write", Net: "tcp", Err: net.ErrClosed}
		case c.out.readerClosed:
			err = &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
		default:
			n, err = c.out.data.Write(b)
		}
	})
	return n, err
}

func (c *memConn) Close() error {
	c.in.update(func() { c.in.readerClosed = true })
	c.out.update(func() { c.out.writerClosed = true })
	return nil
}

func (c *memConn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.deadline = t })
	return nil
}

func (c *memConn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *memConn) SetWriteDeadline(time.Time) error { return nil }
func (c *memConn) LocalAddr() net.Addr              { return c.local }
func (c *memConn) RemoteAddr() net.Addr             { return c.remote }
