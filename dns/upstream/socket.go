package upstream

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// maxIdle limits the UDP sockets that are kept for later queries.
const maxIdle = 64

// socket is a connection to an upstream for one query.
type socket struct {
	net.Conn
	to       netip.AddrPort
	pool     *socketPool // takes it at the end; nil closes it
	unfollow func() bool
}

// connect opens a socket to the upstream, which works until the end of ctx.
func (x *exchange) connect(ctx context.Context, network string) (s *socket, err error) {
	s = &socket{to: x.to.addr}
	if network == "udp" {
		s.Conn = x.idle.take(s.to)
	}
	if s.Conn == nil {
		if s.Conn, err = x.dial(ctx, network, s.to.String()); err != nil {
			return nil, err
		}
	}
	s.follow(ctx)
	return s, nil
}

// follow makes the end of ctx interrupt reads and writes. It replaces the socket's earlier context.
func (s *socket) follow(ctx context.Context) {
	if s.unfollow != nil {
		s.unfollow()
	}
	s.unfollow = context.AfterFunc(ctx, func() { _ = s.SetDeadline(time.Unix(1, 0)) })
}

// close ends the use of a socket, which may be nil.
func (s *socket) close() {
	if s == nil {
		return
	}
	interrupted := !s.unfollow() // its deadline could hit the next query
	if udp, ok := s.Conn.(*net.UDPConn); ok && s.pool != nil && !interrupted {
		s.pool.put(udp, s.to)
		return
	}
	_ = s.Close()
}

// socketPool keeps UDP sockets, because opening and closing one takes a quarter of a query's CPU time. It keeps no ports:
// an idle socket has none, and the kernel draws a random one for each query, as it does for a new socket.
type socketPool struct {
	mu     sync.Mutex
	idle   []idleSocket // oldest first
	closed bool
}

type idleSocket struct {
	*net.UDPConn
	to netip.AddrPort
}

// take returns a socket that is connected to an upstream from a new port, or nil.
func (p *socketPool) take(to netip.AddrPort) net.Conn {
	c := p.remove(to)
	if c == nil {
		return nil
	}
	if !reconnect(c) {
		_ = c.Close()
		return nil // the caller dials, and reports the error if it lasts
	}
	return c
}

func (p *socketPool) remove(to netip.AddrPort) *net.UDPConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range slices.Backward(p.idle) {
		if s.to == to {
			p.idle = slices.Delete(p.idle, i, i+1)
			return s.UDPConn
		}
	}
	return nil
}

// put keeps or closes a socket.
func (p *socketPool) put(c *net.UDPConn, to netip.AddrPort) {
	clean := c.SetReadDeadline(time.Time{}) == nil && disconnect(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !clean || p.closed {
		_ = c.Close()
		return
	}
	if len(p.idle) == maxIdle {
		_ = p.idle[0].Close()
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	p.idle = append(p.idle, idleSocket{c, to})
}

func (p *socketPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.idle {
		_ = s.Close()
	}
	p.idle, p.closed = nil, true
}
