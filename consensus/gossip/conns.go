package gossip

import (
	"context"
	"errors"
	"net"
	"slices"
)

// maxInbound limits the concurrent connections from others. A member opens one per exchange.
const maxInbound = 256

var errConnRejected = errors.New("gossip: too many connections, or shut down")

// trackedConn is a connection that Shutdown closes.
type trackedConn struct {
	net.Conn
	owner  *Sockets
	source string // the peer's IP address if the connection is inbound

	ctx    context.Context // ends when the connection is closed
	cancel context.CancelFunc
}

// track registers a connection. It closes the connection if the limit is reached or the sockets are shut down.
func (s *Sockets) track(c net.Conn, inbound bool) (net.Conn, error) {
	t := &trackedConn{Conn: c, owner: s}
	t.ctx, t.cancel = context.WithCancel(s.ctx)
	if inbound {
		t.source = hostOf(c.RemoteAddr())
		s.makeRoomFor(t.source)
	}

	if !s.add(t, inbound) {
		return nil, errors.Join(errConnRejected, t.Close())
	}
	return t, nil
}

// add registers a connection, and reports whether it may stay open.
func (s *Sockets) add(t *trackedConn, inbound bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ctx.Err() != nil {
		return false
	}
	if inbound {
		if len(s.inbound) >= maxInbound {
			return false
		}
		s.inbound = append(s.inbound, t)
	}

	s.conns[t] = struct{}{}
	return true
}

// makeRoomFor closes a connection if the limit is reached and another address has more than its share. Otherwise one
// host could keep all members out with connections on which it sends nothing.
func (s *Sockets) makeRoomFor(source string) {
	s.mu.Lock()
	surplus := s.inbound.surplus(source)
	s.mu.Unlock()

	if surplus != nil {
		_ = surplus.Close() // its user gets an error
	}
}

// inboundConns lists connections in the order of their arrival.
type inboundConns []*trackedConn

// surplus returns the connection that has to give way to a new one from source, or nil. That is the newest of the address
// with the most, if that address is then still left with as many as source.
func (all inboundConns) surplus(source string) (surplus *trackedConn) {
	if len(all) < maxInbound {
		return nil
	}

	counts := map[string]int{}
	most := 0
	for _, c := range all {
		counts[c.source]++
		if counts[c.source] >= most {
			most = counts[c.source]
			surplus = c
		}
	}

	if most-1 < counts[source]+1 {
		return nil
	}
	return surplus
}

// Close implements net.Conn.
func (t *trackedConn) Close() error {
	t.cancel()

	s := t.owner
	s.mu.Lock()
	delete(s.conns, t)
	s.inbound = slices.DeleteFunc(s.inbound, func(c *trackedConn) bool { return c == t })
	s.mu.Unlock()

	return t.Conn.Close()
}
