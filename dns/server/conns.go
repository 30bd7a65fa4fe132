package server

import (
	"container/list"
	"errors"
	"net/netip"
	"sync"
	"time"

	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

// connTable tracks the open connections of all transports and enforces the connection limits.
type connTable struct {
	total, perHost int // limits

	mu      sync.Mutex
	order   *list.List // of *clientConn, longest idle first
	byHost  map[netip.Addr]int
	stopped bool

	sharedStreams int // see enterStream
}

func newConnTable(l resolve.Limits) connTable {
	return connTable{total: l.Conns, perHost: l.ConnsPerHost, order: list.New(), byHost: map[netip.Addr]int{}}
}

// hostKey returns the key for the limit per host. A distant IPv6 host can use all addresses of a /64, so that counts as
// one. On a private network or on the server's own link, a /64 holds many hosts.
func hostKey(client, server netip.Addr) netip.Addr {
	if client = client.Unmap(); client.Is4() || client.IsPrivate() || client.IsLinkLocalUnicast() {
		return client
	}
	network, _ := client.WithZone("").Prefix(64) // cannot fail: the length is valid
	if network.Contains(server.WithZone("")) {
		return client
	}
	return network.Addr()
}

// admit adds a connection, or returns why it is refused. If the table is full, it evicts the longest idle connection,
// which the caller must close.
func (c *connTable) admit(conn *clientConn, now time.Time) (evicted *clientConn, refused metrics.ConnEnd) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.stopped:
		return nil, metrics.ConnFull
	case c.byHost[conn.host] >= c.perHost:
		return nil, metrics.ConnHostFull
	case c.order.Len() >= c.total:
		if evicted = c.oldestIdle(); evicted == nil {
			return nil, metrics.ConnFull
		}
		c.remove(evicted)
	}
	conn.since = now
	conn.element = c.order.PushBack(conn)
	c.byHost[conn.host]++
	return evicted, ""
}

func (c *connTable) oldestIdle() *clientConn {
	for e := c.order.Front(); e != nil; e = e.Next() {
		if conn := e.Value.(*clientConn); conn.busy == 0 {
			return conn
		}
	}
	return nil
}

// begin marks the start of a query. It reports false if the connection was evicted.
func (c *connTable) begin(conn *clientConn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	conn.busy++
	conn.used = true
	return conn.element != nil
}

// end marks the end of a query and restarts the connection's idle time.
func (c *connTable) end(conn *clientConn, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	conn.busy--
	conn.since = now
	if conn.element != nil {
		c.order.MoveToBack(conn.element)
	}
}

// idleSince returns when a connection became idle, or now if it has a query in progress.
func (c *connTable) idleSince(conn *clientConn, now time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn.busy > 0 {
		return now
	}
	return conn.since
}

// release removes a connection unless it was evicted.
func (c *connTable) release(conn *clientConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(conn)
}

func (c *connTable) remove(conn *clientConn) {
	if conn.element == nil {
		return
	}
	c.order.Remove(conn.element)
	conn.element = nil
	if c.byHost[conn.host]--; c.byHost[conn.host] == 0 {
		delete(c.byHost, conn.host)
	}
}

// firstQueryTime is how long a server that closes waits for the first query of a connection.
const firstQueryTime = 250 * time.Millisecond

// expectsQuery reports whether a connection is new and has not sent a query yet.
func (c *connTable) expectsQuery(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.order.Front(); e != nil; e = e.Next() {
		if conn := e.Value.(*clientConn); !conn.used && now.Sub(conn.since) < firstQueryTime {
			return true
		}
	}
	return false
}

// stopReading closes the read side of every connection and admits no more. Replies still go out.
func (c *connTable) stopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for e := c.order.Front(); e != nil; e = e.Next() {
		_ = e.Value.(*clientConn).CloseRead()
	}
}

func (c *connTable) closeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.order.Front(); e != nil; e = e.Next() {
		_ = e.Value.(*clientConn).Close()
	}
}

var (
	errEvicted = errors.New("too many connections")
	errNoReply = errors.New("there is no reply")
)

// exchange answers one query for a transport that does its own framing: HTTPS or QUIC.
func (s *Server) exchange(c *clientConn, query []byte) ([]byte, error) {
	evicted := !s.conns.begin(c)
	defer func() { s.conns.end(c, time.Now()) }()
	if evicted {
		return nil, errEvicted
	}

	framed, left := c.cache.serve(query, nil, c, nil)
	if !left.missed {
		return framed[2:], nil
	}

	w := &bufferedReply{client: c.client}
	s.serveMiss(s.misses.enter(left.Miss), w, query)
	if w.reply == nil {
		return nil, errNoReply
	}
	return wire.AppendPadded(nil, w.reply, query), nil
}

// bufferedReply is a ResponseWriter that stores the reply.
type bufferedReply struct {
	client netip.Addr
	reply  []byte
}

func (w *bufferedReply) UDP() bool { return false }

func (w *bufferedReply) Client() netip.Addr { return w.client }

func (w *bufferedReply) Write(reply []byte) error {
	w.reply = append([]byte(nil), reply...)
	return nil
}
