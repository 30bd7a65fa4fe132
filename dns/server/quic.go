package server

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"muster/dns/internal/quicsock"
	"muster/dns/internal/wire"
	"muster/metrics"
)

// Error codes for connections and streams (RFC 9250 section 8.4).
const (
	doqNoError          = 0
	doqInternalError    = 1
	doqProtocolError    = 2
	doqRequestCancelled = 3
	doqExcessiveLoad    = 4
)

// quicBinding is the socket of one address for DNS over QUIC.
type quicBinding struct {
	addr      netip.AddrPort
	udp       *net.UDPConn
	transport *quic.Transport
	listener  *quic.Listener

	served bool
}

// openQUIC binds an address of DNS over QUIC (RFC 9250).
func (s *Server) openQUIC(address string, cfg *tls.Config) (*quicBinding, error) {
	if cfg == nil {
		return nil, errors.New("DNS over QUIC has no certificate")
	}

	udp, err := s.opener.listenQUIC(encryptedID("udp", address))
	if err != nil {
		return nil, fmt.Errorf("DNS over QUIC: %w", err)
	}

	t := &quic.Transport{
		Conn: quicsock.Adapt(udp), ConnContext: s.admitQUIC,
		// Require a Retry, or a token from an earlier connection, before an address counts or costs CPU time.
		// Otherwise forged addresses could lock a client out, also over TCP.
		VerifySourceAddress: func(net.Addr) bool { return true },
	}
	var l *quic.Listener
	quicsock.Quietly(func() { l, err = t.Listen(cfg, s.quicConfig()) })
	if err != nil {
		return nil, errors.Join(fmt.Errorf("DNS over QUIC: %w", err), udp.Close())
	}

	return &quicBinding{addr: addrPortOf(udp.LocalAddr()), udp: udp, transport: t, listener: l}, nil
}

func (s *Server) quicConfig() *quic.Config {
	const window = 2 * maxQuery // a stream carries one query
	l := s.cfg.Limits
	return &quic.Config{
		HandshakeIdleTimeout: l.Read / 2, // quic-go allows twice this for the whole handshake
		MaxIdleTimeout:       l.Idle,
		MaxIncomingStreams:   int64(l.Pipeline), MaxIncomingUniStreams: -1,
		InitialStreamReceiveWindow: window, MaxStreamReceiveWindow: window,
		InitialConnectionReceiveWindow: uint64(window * l.Pipeline), MaxConnectionReceiveWindow: uint64(window * l.Pipeline),
	}
}

// QUICAddrs returns the addresses of DNS over QUIC, in the order of the configuration.
func (s *Server) QUICAddrs() []netip.AddrPort {
	var out []netip.AddrPort
	for _, b := range s.quic.All() {
		out = append(out, b.addr)
	}
	return out
}

// quicLink represents a QUIC connection in the connTable. Queries arrive on streams, so the link itself is never read
// or written.
type quicLink struct {
	net.Conn    // always nil
	peer        net.Addr
	established chan *quic.Conn // receives the connection after the handshake

	reading, open context.Context // reading ends when no more queries may be read, open when the connection must close
	stop, end     context.CancelFunc
}

func newQUICLink(peer net.Addr) *quicLink {
	l := &quicLink{peer: peer, established: make(chan *quic.Conn, 1)}
	l.open, l.end = context.WithCancel(context.Background())
	l.reading, l.stop = context.WithCancel(l.open)
	return l
}

func (l *quicLink) RemoteAddr() net.Addr { return l.peer }

// LocalAddr returns nil, because the address is unknown before the handshake.
func (l *quicLink) LocalAddr() net.Addr { return nil }

// CloseRead implements stream.
func (l *quicLink) CloseRead() error { l.stop(); return nil }

// Close ends the connection. It never blocks, so it may be called under a lock.
func (l *quicLink) Close() error { l.end(); return nil }

type quicKey struct{}

// admitQUIC admits or refuses a connection before its handshake. ctx ends with the connection.
func (s *Server) admitQUIC(ctx context.Context, client *quic.ClientInfo) (context.Context, error) {
	l := newQUICLink(client.RemoteAddr)
	c := newClientConn(l, s.cfg.Limits)
	c.secure = true
	s.admit(c, func() { s.serveLink(ctx, c, l) })
	if l.open.Err() != nil {
		return nil, errors.New("too many connections")
	}
	return context.WithValue(ctx, quicKey{}, l), nil
}

// serveQUIC hands established connections to their serveLink goroutines until the server closes.
func (s *Server) serveQUIC(b *quicBinding) {
	for {
		conn, err := b.listener.Accept(context.Background())
		if errors.Is(err, quic.ErrServerClosed) {
			return
		}
		if err != nil {
			s.log.Error("dns over quic listener failed: restart the agent", "address", b.addr, "error", err)
			return
		}
		conn.Context().Value(quicKey{}).(*quicLink).established <- conn
	}
}

// serveLink waits for the handshake and then serves the connection.
func (s *Server) serveLink(ctx context.Context, c *clientConn, l *quicLink) {
	defer l.end()
	s.conns.begin(c) // a handshake does not count as idle
	var conn *quic.Conn
	select {
	case conn = <-l.established:
	case <-ctx.Done():
		s.metrics.ConnEnded(metrics.ConnHandshake)
		s.log.Debug("quic handshake of a dns client failed", "client", c.client, "error", context.Cause(ctx))
	case <-l.reading.Done(): // the server is closing
	}
	s.conns.end(c, time.Now())
	if conn != nil {
		s.serveStreams(c, l, conn)
	}
}

// closeQUIC stops accepting connections. Open ones continue.
func (s *Server) closeQUIC() {
	for _, b := range s.quic.All() {
		_ = b.listener.Close()
	}
}

func (b *quicBinding) close() {
	_ = b.listener.Close()
	_ = b.transport.Close()
	_ = b.udp.Close()
}

// serveStreams answers the queries of a connection. Each has its own stream.
func (s *Server) serveStreams(c *clientConn, l *quicLink, conn *quic.Conn) {
	defer context.AfterFunc(l.open, func() { _ = conn.CloseWithError(doqNoError, "") })()
	var replies sync.WaitGroup
	hasStalled := false // a stream that was shed did not end in time
	for {
		stream, err := s.nextStream(c, l, conn)
		if err != nil {
			s.countEnd(err)
			break
		}
		if !s.enterStream(c) {
			stream.CancelWrite(doqExcessiveLoad)
			if hasStalled || !s.dropQuery(c, conn, stream) {
				hasStalled = true
				stream.CancelRead(doqExcessiveLoad)
			}
			continue
		}
		if !s.conns.begin(c) {
			s.leaveStream(c)
			break // evicted
		}
		replies.Go(func() {
			s.serveStream(c, conn, stream)
			s.leaveStream(c)
			s.conns.end(c, time.Now())
		})
	}
	replies.Wait()
	_ = conn.CloseWithError(doqNoError, "") // never fails
}

// nextStream returns the stream of the next query, or fails when the connection has been idle for too long.
func (s *Server) nextStream(c *clientConn, l *quicLink, conn *quic.Conn) (*quic.Stream, error) {
	for {
		until, err := s.idleUntil(c)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithDeadline(l.reading, until)
		stream, err := conn.AcceptStream(ctx)
		cancel()
		if _, silent := errors.AsType[*quic.IdleTimeoutError](err); silent {
			return nil, errIdle
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return stream, err
		}
	}
}

// serveStream answers the query on a stream. A protocol error closes the connection (RFC 9250 section 4.3.3).
func (s *Server) serveStream(c *clientConn, conn *quic.Conn, stream *quic.Stream) {
	_ = stream.SetReadDeadline(time.Now().Add(c.limits.Read)) // setting a deadline never fails
	query, err := readStream(stream)
	if err != nil {
		s.refuseStream(conn, stream, err)
		return
	}
	reply, err := s.exchange(c, query)
	if err != nil {
		stream.CancelWrite(doqInternalError)
		return
	}
	_ = stream.SetWriteDeadline(time.Now().Add(c.limits.Write))
	framed := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(reply)), uint16(len(reply)))
	if _, err = stream.Write(append(framed, reply...)); err == nil {
		err = stream.Close()
	}
	if err == nil {
		return
	}
	stream.CancelWrite(doqInternalError)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.metrics.ConnEnded(metrics.ConnSlow)
		_ = c.Close()
	}
	s.log.Debug("dns reply not sent", "client", c.client, "error", err)
}

// dropQuery reads the query of a stream for which there is no room. It returns false if the query stalls.
//
// Cancelling the reading is the last resort, because a client treats STOP_SENDING as fatal for its whole connection (RFC
// 9250 section 4.3.3). But a stream counts against the client's limit until it has been read. The connection's next
// streams wait meanwhile, with their data in memory, since there is no room for another goroutine either. So the query
// gets only a small part of the usual time, and the caller does not wait again for a client that has stalled.
func (s *Server) dropQuery(c *clientConn, conn *quic.Conn, stream *quic.Stream) (ended bool) {
	_ = stream.SetReadDeadline(time.Now().Add(c.limits.Read / 20)) // setting a deadline never fails

	_, err := readStream(stream)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	if err != nil {
		s.refuseStream(conn, stream, err)
	}
	return true
}

// refuseStream handles a stream without a valid query. If the client cancelled it, only the stream ends; otherwise the
// connection is closed.
func (s *Server) refuseStream(conn *quic.Conn, stream *quic.Stream, err error) {
	switch {
	case errors.Is(err, errNoQuery):
		s.metrics.ConnEnded(metrics.ConnGarbage)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.metrics.ConnEnded(metrics.ConnSlow)
		err = errors.New("the query does not end")
	default: // the client cancelled the stream or is gone
		stream.CancelWrite(doqRequestCancelled)
		return
	}
	_ = conn.CloseWithError(doqProtocolError, err.Error())
}

// readStream reads a stream, which must hold exactly one length-prefixed query (RFC 9250 section 4.2).
func readStream(r io.Reader) ([]byte, error) {
	framed, err := io.ReadAll(io.LimitReader(r, 2+maxQuery+1))
	if err != nil {
		return nil, err
	}
	if len(framed) > 2+maxQuery {
		return nil, fmt.Errorf("%w: a DNS message of more than %d octets is not read", errNoQuery, maxQuery)
	}
	if len(framed) < 2+wire.HeaderSize || int(binary.BigEndian.Uint16(framed)) != len(framed)-2 {
		return nil, fmt.Errorf("%w: a stream has one DNS message behind its length", errNoQuery)
	}
	query := framed[2:]
	h, _ := wire.ReadHeader(query) // the length was checked
	switch {
	case h.Response:
		return nil, fmt.Errorf("%w: this is a response", errNoQuery)
	case h.ID != 0:
		return nil, fmt.Errorf("%w: the message ID has to be 0", errNoQuery)
	case wire.FindEDNS(h, query).Keepalive:
		return nil, fmt.Errorf("%w: edns-tcp-keepalive is for TCP", errNoQuery)
	}
	return query, nil
}
