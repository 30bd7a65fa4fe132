package server

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/longlock"
	"muster/metrics"
)

// secureBinding is the listener of one address for DNS over TLS or HTTPS.
type secureBinding struct {
	addr netip.AddrPort
	tcp  net.Listener
	tls  *tls.Config
	http bool

	served bool
}

// openSecure binds an address of DNS over TLS, or over HTTPS if http is set.
func (s *Server) openSecure(address string, cfg *tls.Config, http bool) (*secureBinding, error) {
	name := "DNS over TLS"
	if http {
		name = "DNS over HTTPS"
	}

	if cfg == nil {
		return nil, fmt.Errorf("%s has no certificate", name)
	}

	l, err := s.opener.listenTCP(encryptedID("tcp", address))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	return &secureBinding{addr: addrPortOf(l.Addr()), tcp: l, tls: cfg, http: http}, nil
}

// close closes the listener. Its connections stay.
func (b *secureBinding) close() { _ = b.tcp.Close() }

// SecureAddrs returns the addresses of DNS over TLS and over HTTPS, in the order of the configuration.
func (s *Server) SecureAddrs() (tls, https []netip.AddrPort) {
	for _, b := range s.overTLS.All() {
		tls = append(tls, b.addr)
	}
	for _, b := range s.overHTTPS.All() {
		https = append(https, b.addr)
	}

	return tls, https
}

// serveSecure accepts connections until the server closes.
func (s *Server) serveSecure(b *secureBinding) {
	for {
		conn, err := b.tcp.Accept()
		if err != nil {
			if !s.retryRead("tls", err) {
				return
			}
			continue
		}
		t := newTLSStream(conn.(stream), b.tls, s.handshakes)
		c := newClientConn(t, s.cfg.Limits)
		c.secure = true
		if b.http {
			t.records.https = &httpsConn{clientConn: c, pipeline: make(chan struct{}, c.limits.Pipeline)}
		}
		s.admit(c, func() {
			if err := t.handshake(c.limits.Read); err != nil {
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

// maxHandshakes returns how many handshakes may use the CPU at once. Each costs as much as a thousand answers, so a
// burst of new clients could otherwise delay queries.
func maxHandshakes() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// tlsStream is a client's TLS connection.
type tlsStream struct {
	*tls.Conn
	records *tlsRecords
}

func newTLSStream(conn stream, cfg *tls.Config, handshakes chan struct{}) *tlsStream {
	r := &tlsRecords{stream: conn, handshakes: handshakes, closed: make(chan struct{})}
	return &tlsStream{Conn: tls.Server(r, cfg), records: r}
}

// handshake runs the TLS handshake with a timeout.
func (t *tlsStream) handshake(within time.Duration) error {
	if err := t.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	t.records.setComputing(true)
	err := t.Handshake()
	t.records.setComputing(false)
	t.records.handshakes = nil
	if err != nil {
		return err
	}
	return t.SetDeadline(time.Time{})
}

// Close closes the connection without a TLS alert. It never blocks, so it may be called under a lock.
func (t *tlsStream) Close() error { return t.records.Close() }

// CloseRead closes the read side. It does nothing for HTTPS, where net/http shuts the connection down.
func (t *tlsStream) CloseRead() error {
	if t.records.https != nil {
		return nil
	}
	return t.records.CloseRead()
}

// sendCloseNotify tells a TLS client that no more replies will come.
func (c *clientConn) sendCloseNotify() {
	if t, ok := c.stream.(*tlsStream); ok {
		_ = t.CloseWrite() // fails only if the client is gone
	}
}

// writeReplies sends length-prefixed replies in one write, but each in its own TLS record. dnsdist 1.7 overlooks the
// other replies of a record.
func (t *tlsStream) writeReplies(framed []byte) (err error) {
	t.records.hold()
	for len(framed) > 0 && err == nil {
		end := 2 + int(binary.BigEndian.Uint16(framed))
		_, err = t.Write(framed[:end])
		framed = framed[end:]
	}
	return errors.Join(err, t.records.flush())
}

// readAvailable buffers all complete records that have arrived, so that queries that arrive together are answered
// together.
func (t *tlsStream) readAvailable(r *bufio.Reader) {
	t.records.nonblocking = true
	for r.Buffered() < r.Size() {
		if _, err := r.Peek(r.Buffered() + 1); err != nil {
			break // no more data yet; a real error recurs on the next read
		}
	}
	t.records.nonblocking = false
}

// errWouldBlock is a timeout error, because crypto/tls can resume reading after one.
var errWouldBlock = os.ErrDeadlineExceeded

const (
	// recordHeader is the size of a TLS record header (RFC 8446 section 5.1).
	recordHeader = 5
	// recordBuffer is the size of the read buffer. It holds the records of about 40 queries.
	recordBuffer = 4096
)

// tlsRecords passes a client's bytes to crypto/tls one record at a time. It buffers the rest, so it knows whether
// another complete record has arrived.
type tlsRecords struct {
	stream
	buf         []byte
	at, end     int  // bounds of the buffered data
	left        int  // bytes of the current record not yet returned
	nonblocking bool // return errWouldBlock instead of waiting for a record

	// handshakes is the server's semaphore, or nil after the handshake. The token is released while waiting for the
	// client.
	handshakes chan struct{}
	computing  bool

	writeMu longlock.Mutex // crypto/tls also writes while it reads
	holding bool           // Write appends to held
	held    []byte

	https         *httpsConn  // nil for DNS over TLS
	writeTimedOut atomic.Bool // the client did not read in time; net/http does not report this
	once          sync.Once
	closed        chan struct{}
}

// Read implements net.Conn.
func (r *tlsRecords) Read(p []byte) (int, error) {
	for r.left == 0 {
		have := r.end - r.at
		if have >= recordHeader {
			size := recordHeader + int(binary.BigEndian.Uint16(r.buf[r.at+3:]))
			if r.nonblocking && have < size {
				return 0, errWouldBlock
			}
			r.left = size
			break
		}
		if r.nonblocking {
			return 0, errWouldBlock
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	if r.at == r.end {
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.buf[r.at:min(r.end, r.at+r.left)])
	r.at += n
	r.left -= n
	return n, nil
}

// fill reads more from the socket.
func (r *tlsRecords) fill() error {
	if r.buf == nil {
		r.buf = make([]byte, recordBuffer)
	}
	r.end = copy(r.buf, r.buf[r.at:r.end])
	r.at = 0
	if r.handshakes != nil {
		r.setComputing(false)
		defer r.setComputing(true)
	}
	n, err := r.stream.Read(r.buf[r.end:])
	r.end += n
	if n > 0 {
		return nil // an error recurs on the next read
	}
	return err
}

// setComputing acquires or releases a handshake token.
func (r *tlsRecords) setComputing(on bool) {
	if on == r.computing {
		return
	}
	if r.computing = on; on {
		r.handshakes <- struct{}{}
	} else {
		<-r.handshakes
	}
}

// Close implements net.Conn.
func (r *tlsRecords) Close() error {
	r.once.Do(func() { close(r.closed) })
	return r.stream.Close()
}

// hold makes Write collect records until flush.
func (r *tlsRecords) hold() {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.holding = true
}

func (r *tlsRecords) flush() error {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	_, err := r.stream.Write(r.held)
	if r.holding, r.held = false, r.held[:0]; cap(r.held) > maxReusedBuffer {
		r.held = nil
	}
	return err
}

// Write implements net.Conn.
func (r *tlsRecords) Write(p []byte) (int, error) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	if r.holding {
		r.held = append(r.held, p...)
		return len(p), nil
	}
	n, err := r.stream.Write(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.writeTimedOut.Store(true)
	}
	return n, err
}
