package server

import (
	"bufio"
	"bytes"
	"container/list"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

// serveTCP accepts connections until the server closes.
func (s *Server) serveTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			if !s.retryRead("tcp", err) {
				return
			}
			continue
		}
		s.serveStreamConn(conn.(stream))
	}
}

// serveStreamConn admits and serves an unencrypted connection.
func (s *Server) serveStreamConn(conn stream) {
	c := newClientConn(conn, s.cfg.Limits)
	s.admit(c, func() { s.serveConn(c) })
}

// admit runs serve in a new goroutine if the connection limits allow it, and otherwise closes the connection.
func (s *Server) admit(c *clientConn, serve func()) {
	c.cache = s.caches[rand.IntN(len(s.caches))]
	evicted, refused := s.conns.admit(c, time.Now())
	if evicted != nil {
		s.metrics.ConnEnded(metrics.ConnEvicted)
		_ = evicted.Close()
	}
	if refused != "" {
		s.metrics.ConnEnded(refused)
		_ = c.Close()
		return
	}
	s.metrics.ConnOpened()
	s.running.Go(func() {
		defer s.metrics.ConnClosed()
		defer s.conns.release(c)
		serve()
	})
}

// serveConn reads and answers the queries of one connection. Each query on the slow path gets a goroutine, so replies
// go out as they are ready (RFC 7766 section 6.2.1.1). Pending replies are still sent after the client half-closes.
func (s *Server) serveConn(c *clientConn) {
	defer c.Close()
	defer c.sendCloseNotify()
	var replies sync.WaitGroup
	defer replies.Wait()
	r := bufio.NewReaderSize(c, maxQuery+2)
	pipeline := make(chan struct{}, c.limits.Pipeline)
	var left leftOver
	for {
		err := s.await(c, r)
		var query []byte
		if err == nil {
			query, err = c.next(r)
		}
		if err != nil {
			s.countEnd(err)
			return // the client is gone, idle, too slow, or not speaking DNS
		}
		if !s.conns.begin(c) {
			return // evicted
		}
		// Wait for a blocked write, so that unread replies do not pile up.
		c.writeLock <- struct{}{}
		<-c.writeLock

		if !left.missed {
			var cached []byte
			cached, left = c.cache.serve(query, r, c, c.out[:0])
			if len(cached) > 0 {
				s.sendCached(c, cached)
				continue
			}
		}

		query = bytes.Clone(query)
		pipeline <- struct{}{}
		w := &tcpReply{clientConn: c, query: query, miss: s.misses.enter(left.Miss)}
		left = leftOver{}
		serve := func() {
			s.serveMiss(w.miss, w, query)
			if w.late {
				s.metrics.ConnEnded(metrics.ConnSlow)
			}
			s.conns.end(c, time.Now())
			<-pipeline
		}
		if w.miss.hasSlot {
			replies.Go(serve)
		} else {
			serve()
		}
	}
}

// sendCached sends the replies that the cache has given in one piece.
func (s *Server) sendCached(c *clientConn, replies []byte) {
	if cap(replies) <= maxReusedBuffer {
		c.out = replies
	}
	late, err := c.send(replies)
	if late {
		s.metrics.ConnEnded(metrics.ConnSlow)
	}
	if err != nil {
		s.log.Debug("dns reply not sent", "client", c.client, "error", err)
	}
	s.conns.end(c, time.Now())
}

// maxReusedBuffer is the largest reply buffer that a connection keeps.
const maxReusedBuffer = 8 << 10

// await waits for the first byte of the next query, or fails after the idle timeout. A connection with a pending answer
// is not idle (RFC 7766 section 6.2.3).
func (s *Server) await(c *clientConn, r *bufio.Reader) error {
	for r.Buffered() == 0 {
		until, err := s.idleUntil(c)
		if err != nil {
			return err
		}
		if err := c.SetReadDeadline(until); err != nil {
			return err
		}
		if _, err := r.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
	return nil
}

// idleUntil returns a connection's idle deadline, with errIdle if it has passed.
func (s *Server) idleUntil(c *clientConn) (time.Time, error) {
	now := time.Now()
	until := s.conns.idleSince(c, now).Add(c.limits.Idle)
	if !until.After(now) {
		return until, errIdle
	}
	return until, nil
}

// countEnd counts why reading ended, unless the client closed the connection.
func (s *Server) countEnd(err error) {
	switch {
	case errors.Is(err, errIdle):
		s.metrics.ConnEnded(metrics.ConnIdle)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.metrics.ConnEnded(metrics.ConnSlow)
	case errors.Is(err, errNoQuery):
		s.metrics.ConnEnded(metrics.ConnGarbage)
	}
}

var (
	errIdle    = errors.New("connection is idle")
	errNoQuery = errors.New("invalid query")
)

// stream is a connection that can be half-closed.
type stream interface {
	net.Conn
	CloseRead() error
}

// clientConn is a client's connection over TCP, TLS, HTTPS or QUIC.
type clientConn struct {
	stream
	limits    resolve.Limits
	client    netip.Addr
	host      netip.Addr    // see hostKey
	writeLock chan struct{} // held while a reply is being written
	cache     *tcpCache
	secure    bool   // encrypted, so replies may be padded
	out       []byte // reused buffer for cached replies

	// Guarded by connTable.mu.
	element *list.Element // nil if it is not in the table
	busy    int           // queries in progress
	streams int           // open streams of HTTP/2 or QUIC
	used    bool          // a query has begun
	since   time.Time     // when it was accepted or its last query ended
}

func newClientConn(conn stream, limits resolve.Limits) *clientConn {
	client := addrOf(conn.RemoteAddr())
	return &clientConn{stream: conn, limits: limits, client: client, host: hostKey(client, addrOf(conn.LocalAddr())), writeLock: make(chan struct{}, 1)}
}

// next returns the query whose first byte has arrived. The slice is valid until the next read from r.
func (c *clientConn) next(r *bufio.Reader) ([]byte, error) {
	if t, ok := c.stream.(*tlsStream); ok {
		t.readAvailable(r)
	}
	if query := peekQuery(r); query != nil && len(query) <= maxQuery {
		_, _ = r.Discard(2 + len(query)) // cannot fail: the bytes are buffered
		return query, nil
	}
	return c.read(r)
}

// read reads a query that is not completely buffered. All of it must arrive within Limits.Read.
func (c *clientConn) read(r *bufio.Reader) ([]byte, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.limits.Read)); err != nil {
		return nil, err
	}
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint16(size[:])
	if n < wire.HeaderSize {
		return nil, errNoQuery
	}
	if n > maxQuery { // only an update has a reason to be this long
		start, err := r.Peek(wire.HeaderSize)
		if err != nil {
			return nil, err
		}
		if head, _ := wire.ReadHeader(start); head.Opcode != mdns.OpcodeUpdate || head.Response || head.Counts[0] != 1 {
			return nil, errNoQuery
		}
	}
	query := make([]byte, n)
	_, err := io.ReadFull(r, query)
	return query, err
}

// tcpReply is the ResponseWriter for one query on a TCP or TLS connection.
type tcpReply struct {
	*clientConn
	query []byte
	miss  *miss
	late  bool // the write timed out
}

func (w *tcpReply) Stream()   {}
func (w *tcpReply) UDP() bool { return false }

func (w *tcpReply) Client() netip.Addr { return w.client }

// Write sends the reply in one write. It leaves the queue first, so that a slow client holds up no other.
func (w *tcpReply) Write(reply []byte) error {
	w.miss.leave()
	var err error
	w.late, err = w.send(w.appendFramed(make([]byte, 0, 2+len(reply)), reply, w.query))
	return err
}

// appendFramed appends the reply to a query, after its length. On an encrypted connection it pads the reply if the
// query asks for that.
func (c *clientConn) appendFramed(out, reply, query []byte) []byte {
	start := len(out)
	if out = append(out, 0, 0); c.secure {
		out = wire.AppendPadded(out, reply, query)
	} else {
		out = append(out, reply...)
	}
	binary.BigEndian.PutUint16(out[start:], uint16(len(out)-start-2))
	return out
}

// send writes length-prefixed replies. If the write fails it closes the connection; late reports a timeout.
func (c *clientConn) send(framed []byte) (late bool, err error) {
	c.writeLock <- struct{}{}
	defer func() { <-c.writeLock }()
	return c.write(framed)
}

// write is send for a caller that holds writeLock.
func (c *clientConn) write(framed []byte) (late bool, err error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.limits.Write)); err != nil {
		return false, err
	}
	if t, ok := c.stream.(*tlsStream); ok {
		err = t.writeReplies(framed)
	} else {
		_, err = c.stream.Write(framed)
	}
	if err != nil {
		_ = c.Close()
		return errors.Is(err, os.ErrDeadlineExceeded), err
	}
	return false, nil
}

// tcpCache is a cache that connections share. The lock is held only while replies are built, never during I/O.
type tcpCache struct {
	mu    sync.Mutex
	cache *dns.Cache
	msg   [mdns.MaxMsgSize]byte
}

// maxBatchedReplies is how many bytes of replies a connection collects before it sends them.
const maxBatchedReplies = 64 << 10

// newTCPCaches returns one cache per processor.
func newTCPCaches(h *dns.Handler) []*tcpCache {
	caches := make([]*tcpCache, runtime.GOMAXPROCS(0))
	for i := range caches {
		caches[i] = &tcpCache{cache: newCache(h, false, len(caches))}
	}
	return caches
}

// leftOver describes the first query that a cache has not answered.
type leftOver struct {
	missed bool // it needs the slow path; otherwise the cache gets it next
	dns.Miss
}

// serve answers a query from the cache, and then the complete queries buffered in r until one needs the slow path. It
// appends the length-prefixed replies to out and discards the answered queries from r. There are no replies if the first
// query needs the slow path. r may be nil.
func (d *tcpCache) serve(query []byte, r *bufio.Reader, c *clientConn, out []byte) (replies []byte, left leftOver) {
	if !dns.IsSimpleQuery(query) {
		return nil, leftOver{missed: true} // without taking the lock
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cache.ForContainers = c.ForContainers()
	d.cache.Begin()
	defer d.cache.FlushMetrics()
	defer d.cache.End()
	size, ok := d.cache.Answer(d.msg[:], copy(d.msg[:], query), c.client)
	if !ok {
		return nil, leftOver{missed: true, Miss: d.cache.Missed()}
	}
	for {
		out = c.appendFramed(out, d.msg[:size], query)
		if query = peekQuery(r); query == nil || len(out) > maxBatchedReplies {
			return out, leftOver{}
		}
		if size, ok = d.cache.Answer(d.msg[:], copy(d.msg[:], query), c.client); !ok {
			// This batch may only have run out of time for building. So the query starts the next one, if it can.
			miss := d.cache.Missed()
			return out, leftOver{missed: miss.IsDrawn(), Miss: miss}
		}
		_, _ = r.Discard(2 + len(query)) // cannot fail: the bytes are buffered
	}
}

// peekQuery returns the next query if it is completely buffered. The slice is valid until the next read from r.
func peekQuery(r *bufio.Reader) []byte {
	if r == nil || r.Buffered() < 2 {
		return nil
	}
	size, _ := r.Peek(2)
	n := int(binary.BigEndian.Uint16(size))
	if n < wire.HeaderSize || r.Buffered() < 2+n {
		return nil
	}
	framed, _ := r.Peek(2 + n)
	return framed[2:]
}
