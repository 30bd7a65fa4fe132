package dns

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"

	"muster/dns/internal/quicsock"
	"muster/metrics"
)

// Error codes for connections and streams (RFC 9250 section 8.4).
const (
	doqNoError          = 0
	doqInternalError    = 1
	doqProtocolError    = 2
	doqRequestCancelled = 3
)

// quicBinding is the socket of one address for DNS over QUIC.
type quicBinding struct {
	addr      netip.AddrPort
	udp       *net.UDPConn
	transport *quic.Transport
	listener  *quic.Listener
}

// listenQUIC binds the addresses of DNS over QUIC (RFC 9250). Connections are served from Start on.
func (s *Server) listenQUIC(cfg *tls.Config) error {
	for _, a := range s.cfg.QUICAddrs {
		if cfg == nil {
			return errors.New("DNS over QUIC has no certificate to show")
		}
		network, at := networkOf(a)
		udp, err := net.ListenUDP("udp"+network[len("tcp"):], &net.UDPAddr{IP: at.IP, Port: at.Port, Zone: at.Zone})
		if err != nil {
			return fmt.Errorf("DNS over QUIC: %w", err)
		}
		t := &quic.Transport{
			Conn: udp, ConnContext: s.admitQUIC,
			// Require a Retry, or a token from an earlier connection, before an address counts or costs CPU time.
			// Otherwise forged addresses could lock a client out, also over TCP.
			VerifySourceAddress: func(net.Addr) bool { return true },
		}
		var l *quic.Listener
		quicsock.Quietly(func() { l, err = t.Listen(cfg, s.quicConfig()) })
		if err != nil {
			return errors.Join(fmt.Errorf("DNS over QUIC: %w", err), udp.Close())
		}
		addr := udp.LocalAddr().(*net.UDPAddr).AddrPort()
		s.quic = append(s.quic, quicBinding{netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), udp, t, l})
	}
	return nil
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
	for _, b := range s.quic {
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
func (s *Server) serveQUIC(b quicBinding) {
	for {
		conn, err := b.listener.Accept(context.Background())
		if errors.Is(err, quic.ErrServerClosed) {
			return
		}
		if err != nil {
			s.log.Error("dns over quic has ended: restart the agent", "address", b.addr, "error", err)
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
	for _, b := range s.quic {
		_ = b.listener.Close()
	}
}

func (b quicBinding) close() {
	_ = b.transport.Close()
	_ = b.udp.Close()
}
