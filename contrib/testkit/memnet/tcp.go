package memnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
)

// Timers of TCP. Linux lets the backoff grow to two minutes. Here it ends earlier, so that tests need not wait that long.
const (
	firstRetransmit = 200 * time.Millisecond
	firstSYNRetry   = time.Second
	maxRetransmit   = 8 * time.Second
	connectTimeout  = 127 * time.Second
	keepAlive       = 15 * time.Second // Go's default
)

// Dial implements sockets.Network. Control functions get a nil syscall.RawConn.
func (p *Process) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	to, err := parseAddr(address)
	switch {
	case err != nil:
	case d.ControlContext != nil:
		err = d.ControlContext(ctx, network, address, nil)
	case d.Control != nil:
		err = d.Control(network, address, nil)
	}
	if err != nil {
		return nil, opError("dial", network, to, err)
	}
	if strings.HasPrefix(network, "udp") {
		return p.dialUDP(to)
	}
	deadline := time.Now().Add(connectTimeout)
	if d.Timeout > 0 {
		deadline = time.Now().Add(d.Timeout)
	}
	if !d.Deadline.IsZero() && d.Deadline.Before(deadline) {
		deadline = d.Deadline
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	c, err := p.dialTCP(ctx, to)
	if err != nil {
		return nil, opError("dial", network, to, err)
	}
	return c, nil
}

func (p *Process) dialTCP(ctx context.Context, to netip.AddrPort) (*tcpConn, error) {
	h, n := p.host, p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	sleep := func(d time.Duration) error {
		n.mu.Unlock()
		_ = wait.Sleep(ctx, d)
		n.mu.Lock()
		p.awaitResume()
		return ctx.Err()
	}
	for retry := firstSYNRetry; ; retry = min(2*retry, maxRetransmit) {
		p.awaitResume()
		from, err := p.bind(h.sourceFor(to.Addr()), func(at netip.AddrPort) bool { return h.listeners[at] != nil })
		target := h.route("tcp", from, to)
		if err != nil || target == nil || target.route("tcp", to, from) == nil || h.strikes(target, 2*n.faults.Loss) {
			if err := sleep(retry); err != nil {
				return nil, err
			}
			if p.dead {
				return nil, net.ErrClosed
			}
			continue
		}
		if err := sleep(h.travelTime(target) + target.travelTime(h)); err != nil {
			return nil, err
		}
		if target.off || p.dead {
			continue
		}
		l := target.listeners[to]
		if l == nil {
			return nil, syscall.ECONNREFUSED
		}
		near, far := p.newConn(from, to), l.process.newConn(to, from)
		near.peer, far.peer = far, near
		l.backlog = append(l.backlog, far)
		l.wake()
		return near, nil
	}
}

type listener struct {
	endpoint
	id      uint64
	backlog []*tcpConn
}

// Listen implements sockets.Network.
func (p *Process) Listen(network, address string) (net.Listener, error) {
	at, err := parseAddr(address)
	if err != nil {
		return nil, err
	}
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	if at, err = p.bind(at, func(at netip.AddrPort) bool { return p.host.listeners[at] != nil }); err != nil {
		return nil, opError("listen", network, at, err)
	}
	p.host.lastListener++
	l := &listener{endpoint: p.endpoint("tcp", at, at), id: p.host.lastListener}
	p.host.listeners[at], p.sockets[l] = l, struct{}{}
	return l, nil
}

// InterfaceAddrs implements sockets.ListenerTable.
func (p *Process) InterfaceAddrs() ([]net.Addr, error) {
	return []net.Addr{&net.IPNet{IP: p.host.addr.AsSlice()}}, nil
}

// ListenerAt implements sockets.ListenerTable.
func (p *Process) ListenerAt(at netip.AddrPort) uint64 {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	if l := p.host.listeners[at]; l != nil {
		return l.id
	}
	return 0
}

func (l *listener) Addr() net.Addr { return l.LocalAddr() }

func (l *listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		l.process.awaitResume()
		if l.closed {
			return nil, l.fail("accept", net.ErrClosed)
		}
		if len(l.backlog) > 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.wait(l.mu)
	}
}

func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeLocked()
	return nil
}

func (l *listener) closeLocked() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.process.host.listeners, l.local)
	delete(l.process.sockets, l)
	for _, c := range l.backlog {
		c.closeLocked()
	}
	l.wake()
}

// tcpConn is one end of a connection.
type tcpConn struct {
	endpoint
	peer       *tcpConn
	incoming   []segment // sent by the peer, in the order of arrival
	held       []segment // cannot reach the peer yet
	heldSince  time.Time
	limit      time.Duration // see LimitSilence
	readClosed bool
	vanished   bool      // its host lost power, so its kernel has forgotten it
	resetAt    time.Time // when this end learns that the connection is broken
}

// segment is the data of one write. Without data it is the end of the stream.
type segment struct {
	data    []byte
	arrives time.Time
}

func (p *Process) newConn(local, remote netip.AddrPort) *tcpConn {
	c := &tcpConn{endpoint: p.endpoint("tcp", local, remote)}
	p.sockets[c], p.host.net.conns[c] = struct{}{}, struct{}{}
	return c
}

// LimitSilence is the socket option TCP_USER_TIMEOUT.
func (c *tcpConn) LimitSilence(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
	return nil
}

// timesOutAt returns when the connection fails because its data does not arrive, or zero.
func (c *tcpConn) timesOutAt() time.Time {
	if len(c.held) == 0 || c.limit == 0 || c.process.resumed != nil {
		return time.Time{}
	}
	return c.heldSince.Add(c.limit)
}

// broken returns the error that has ended the connection, or nil.
func (c *tcpConn) broken(op string) error {
	switch {
	case due(c.timesOutAt()):
		return c.fail(op, syscall.ETIMEDOUT)
	case due(c.resetAt):
		return c.fail(op, syscall.ECONNRESET)
	}
	return nil
}

func (c *tcpConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		c.process.awaitResume()
		if err := c.usable("read", c.readDeadline); err != nil {
			return 0, err
		}
		var next time.Time
		if len(c.incoming) > 0 {
			next = c.incoming[0].arrives
		}
		if due(next) && c.incoming[0].data != nil {
			n := copy(b, c.incoming[0].data)
			if c.incoming[0].data = c.incoming[0].data[n:]; len(c.incoming[0].data) == 0 {
				c.incoming = c.incoming[1:]
			}
			return n, nil
		}
		if due(next) || c.readClosed {
			return 0, io.EOF
		}
		if err := c.broken("read"); err != nil {
			return 0, err
		}
		c.wait(c.mu, next, c.readDeadline, c.resetAt, c.timesOutAt())
	}
}

func (c *tcpConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.usable("write", c.writeDeadline); err != nil {
		return 0, err
	}
	if err := c.broken("write"); err != nil {
		return 0, err
	}
	c.process.sent.Bytes += int64(len(b))
	if h := c.process.host; h.strikes(c.peer.process.host, h.net.faults.Resets) {
		c.reset(time.Now())
		c.peer.reset(time.Now())
	} else if len(b) > 0 {
		c.send(bytes.Clone(b))
	}
	return len(b), nil
}

func (c *tcpConn) send(data []byte) {
	c.held = append(c.held, segment{data: data})
	if len(c.held) == 1 {
		c.heldSince = time.Now()
		if !c.flush(time.Now()) {
			c.wake() // the reader must watch the limit
		}
	}
}

// reachesPeer reports whether packets from this end arrive.
func (c *tcpConn) reachesPeer() bool {
	return c.process.resumed == nil && c.process.host.route("tcp", c.local, c.remote) != nil
}

// flush sends the held segments at the given time, if the peer can be reached.
func (c *tcpConn) flush(at time.Time) bool {
	if !c.reachesPeer() {
		return false
	}
	from, to := c.process.host, c.peer.process.host
	at = at.Add(from.travelTime(to))
	for retry := firstRetransmit; from.strikes(to, from.net.faults.Loss); retry = min(2*retry, maxRetransmit) {
		at = at.Add(retry)
	}
	for _, s := range c.held {
		if c.peer.closed {
			if s.data != nil {
				c.reset(at.Add(to.travelTime(from)))
			}
			continue
		}
		if queue := c.peer.incoming; len(queue) > 0 && queue[len(queue)-1].arrives.After(at) {
			at = queue[len(queue)-1].arrives
		}
		c.peer.incoming = append(c.peer.incoming, segment{s.data, at})
	}
	c.held = nil
	c.peer.wake()
	if c.closed {
		delete(from.net.conns, c)
	}
	return true
}

func (c *tcpConn) reset(at time.Time) {
	if c.resetAt.IsZero() || at.Before(c.resetAt) {
		c.resetAt = at
		c.wake()
	}
}

// sendHeld sends what a process wrote while it was paused.
func (n *Network) sendHeld(p *Process) {
	for c := range n.conns {
		if c.process == p && len(c.held) > 0 {
			c.heldSince = time.Now()
			c.flush(c.heldSince)
		}
	}
}

// retransmit continues the connections that a change of the network has repaired.
func (n *Network) retransmit() {
	now := time.Now()
	for c := range n.conns {
		if due(c.timesOutAt()) {
			c.peer.reset(now.Add(keepAlive))
			continue
		}
		if len(c.held) > 0 {
			at := c.heldSince
			for retry := firstRetransmit; at.Before(now); retry = min(2*retry, maxRetransmit) {
				at = at.Add(retry)
			}
			c.flush(at)
		}
		if c.peer.vanished && c.reachesPeer() {
			c.reset(now.Add(keepAlive))
		}
	}
}

// CloseRead is shutdown(SHUT_RD).
func (c *tcpConn) CloseRead() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readClosed = true
	c.wake()
	return nil
}

// CloseWrite is shutdown(SHUT_WR).
func (c *tcpConn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.send(nil)
	return nil
}

func (c *tcpConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *tcpConn) closeLocked() {
	if c.closed {
		return
	}
	c.closed, c.incoming = true, nil
	delete(c.process.sockets, c)
	c.wake()
	c.send(nil)
}
