package dns

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"muster/metrics"
)

// secureBinding is the socket of one address for DNS over TLS or over HTTPS.
type secureBinding struct {
	addr netip.AddrPort
	tcp  *net.TCPListener
	tls  *tls.Config
	http bool
}

// listenSecure binds the addresses of encrypted DNS.
func (s *Server) listenSecure(deps ServerDeps) error {
	for _, kind := range []struct {
		name  string
		addrs []string
		tls   *tls.Config
		http  bool
	}{{"DNS over TLS", s.cfg.TLSAddrs, deps.TLS, false}, {"DNS over HTTPS", s.cfg.HTTPSAddrs, deps.HTTPS, true}} {
		if len(kind.addrs) == 0 {
			continue
		}
		if kind.tls == nil {
			return fmt.Errorf("%s has no certificate", kind.name)
		}
		if kind.http {
			s.https, s.queue = s.newHTTPServer(), httpsQueue{make(chan net.Conn), s.closing}
		}
		for _, a := range kind.addrs {
			l, err := net.ListenTCP(networkOf(a))
			if err != nil {
				return fmt.Errorf("%s: %w", kind.name, err)
			}
			addr := l.Addr().(*net.TCPAddr).AddrPort()
			s.secure = append(s.secure, secureBinding{netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port()), l, kind.tls, kind.http})
		}
	}
	return nil
}

// networkOf returns what net.ListenTCP is told of an address: "::" is all addresses of both families.
func networkOf(text string) (string, *net.TCPAddr) {
	a := netip.MustParseAddrPort(text) // validated
	tcp := net.TCPAddrFromAddrPort(a)
	switch {
	case a.Addr().Is4():
		return "tcp4", tcp
	case a.Addr().IsUnspecified():
		tcp.IP = nil
		return "tcp", tcp
	}
	return "tcp6", tcp
}

// SecureAddrs returns the addresses of DNS over TLS and over HTTPS, in the order of the configuration.
func (s *Server) SecureAddrs() (tls, https []netip.AddrPort) {
	for _, b := range s.secure {
		if b.http {
			https = append(https, b.addr)
		} else {
			tls = append(tls, b.addr)
		}
	}
	return tls, https
}

// serveSecure accepts connections until the server closes.
func (s *Server) serveSecure(b secureBinding) {
	for {
		conn, err := b.tcp.AcceptTCP()
		if err != nil {
			if !s.failedRead("tls", err) {
				return
			}
			continue
		}
		t := newTLSStream(conn, b.tls, s.handshakes)
		c := newTCPConn(t, s.cfg.Limits)
		c.secure = true
		if b.http {
			t.records.https = &httpsConn{c, make(chan struct{}, c.limits.Pipeline)}
		}
		s.admit(c, func() {
			if err := t.greet(c.limits.Read); err != nil {
				s.metrics.ConnEnded(metrics.ConnHandshake)
				s.log.Debug("tls handshake of a dns client failed", "client", c.client, "error", err)
				_ = t.Close()
				return
			}
			if b.http {
				s.serveHTTP(t)
			} else {
				s.serveConn(c)
			}
		})
	}
}

// handshakesAtOnce is how many handshakes may compute at the same time: each takes as long as a
// thousand answers, and these are not to wait behind a crowd of new clients.
func handshakesAtOnce() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// tlsStream is a TLS connection of a client.
type tlsStream struct {
	*tls.Conn
	records *tlsRecords
}

func newTLSStream(conn *net.TCPConn, cfg *tls.Config, handshakes chan struct{}) *tlsStream {
	r := &tlsRecords{TCPConn: conn, handshakes: handshakes, closed: make(chan struct{})}
	return &tlsStream{Conn: tls.Server(r, cfg), records: r}
}

// greet does the handshake, which must end in time.
func (t *tlsStream) greet(within time.Duration) error {
	if err := t.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	t.records.compute(true)
	err := t.Handshake()
	t.records.compute(false)
	t.records.handshakes = nil
	if err != nil {
		return err
	}
	return t.SetDeadline(time.Time{})
}

// Close ends the connection at once. It waits for nobody, so it may be called under a lock.
func (t *tlsStream) Close() error { return t.records.Close() }

// CloseRead ends the input, but for that of net/http, which has its own way to end.
func (t *tlsStream) CloseRead() error {
	if t.records.https != nil {
		return nil
	}
	return t.records.CloseRead()
}

// farewell tells a client of TLS that nothing more will come, as it otherwise cannot know.
func (c *tcpConn) farewell() {
	if t, ok := c.stream.(*tlsStream); ok {
		_ = t.CloseWrite() // a client that is gone has nothing to be told
	}
}

// gather reads on while whole records have arrived, so that queries that come together are answered together.
func (t *tlsStream) gather(r *bufio.Reader) {
	t.records.hasty = true
	for r.Buffered() < r.Size() {
		if _, err := r.Peek(r.Buffered() + 1); err != nil {
			break // nothing more yet; any other error comes again
		}
	}
	t.records.hasty = false
}

// errNotYet is a deadline that has passed at once: crypto/tls takes up again where it was after those.
var errNotYet = os.ErrDeadlineExceeded
