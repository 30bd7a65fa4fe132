package server

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
	"muster/metrics"
)

const (
	// dnsMessageType is the media type of queries and replies (RFC 8484 section 6).
	dnsMessageType = "application/dns-message"
	// maxHTTPSHeader limits a request's header. It fits the longest query in base64 and the headers of a browser.
	maxHTTPSHeader = 16 << 10
	// maxUnsentBytes limits the replies of one connection that wait for the client to read them.
	maxUnsentBytes = 256 << 10
	// goAwayTime is how long an idle connection stays open so that net/http can send GOAWAY and close it itself.
	goAwayTime = 2 * time.Second
)

// newHTTPServer returns the server for DNS over HTTPS. It gets connections that have passed the connection limits and
// finished the TLS handshake.
func (s *Server) newHTTPServer() *http.Server {
	l := s.cfg.Limits
	return &http.Server{
		Handler:           http.HandlerFunc(s.serveRequest),
		ReadHeaderTimeout: l.Read,
		IdleTimeout:       l.Idle,
		MaxHeaderBytes:    maxHTTPSHeader,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          l.Pipeline,
			MaxReadFrameSize:              16 << 10, // the smallest that HTTP/2 allows
			MaxReceiveBufferPerConnection: 64 << 10, // likewise
			MaxReceiveBufferPerStream:     64 << 10, // clients may send this much before they see our settings
			WriteByteTimeout:              l.Write,
		},
		ErrorLog:                     slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		DisableGeneralOptionsHandler: true, // OPTIONS * gets a 404, too
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, httpsConnKey{}, c.(*tls.Conn).NetConn().(*tlsRecords).https)
		},
	}
}

// httpsConn is a connection that net/http reads and writes.
type httpsConn struct {
	*clientConn
	pipeline chan struct{} // one token per query that is being resolved
	unsent   atomic.Int64  // bytes of the replies that are being written
}

type httpsConnKey struct{}

// httpsQueue is the net.Listener through which net/http gets connections.
type httpsQueue struct {
	conns  chan net.Conn
	closed <-chan struct{}
}

// Accept implements net.Listener.
func (q httpsQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It does nothing, because the Server owns the sockets.
func (q httpsQueue) Close() error { return nil }

// Addr implements net.Listener.
func (q httpsQueue) Addr() net.Addr { return &net.TCPAddr{} }

// serveHTTP hands a connection to net/http. It returns when the connection is closed and its queries have ended, so a
// client cannot escape the connection limits by reconnecting.
func (s *Server) serveHTTP(t *tlsStream) {
	select {
	case s.queue.conns <- t.Conn:
	case <-s.closing:
		_ = t.Close()
		return
	}
	c := t.records.https
	s.closeWhenIdle(c.clientConn, t.records.closed)
	if t.records.writeTimedOut.Load() {
		s.metrics.ConnEnded(metrics.ConnSlow)
	} else if _, err := s.idleUntil(c.clientConn); err != nil {
		s.countEnd(err)
	}
	for range cap(c.pipeline) {
		c.pipeline <- struct{}{}
	}
}

// closeWhenIdle waits until a connection is closed. The idle timeout of net/http starts again with every request, valid
// or not, so this function closes a connection that carries no DNS queries.
func (s *Server) closeWhenIdle(c *clientConn, closed <-chan struct{}) {
	for {
		until, _ := s.idleUntil(c)
		left := time.Until(until.Add(goAwayTime))
		if left <= 0 {
			_ = c.Close()
			return
		}
		select {
		case <-closed:
			return
		case <-time.After(left):
		}
	}
}

// closeHTTP starts a graceful shutdown of net/http.
func (s *Server) closeHTTP() {
	if s.https == nil {
		return
	}
	s.running.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), drainTime)
		defer cancel()
		if err := s.https.Shutdown(ctx); err != nil {
			_ = s.https.Close()
		}
	})
}

// httpError is the response to a request that gets no DNS reply.
type httpError struct {
	status int
	text   string
}

// serveRequest answers one HTTP/1.1 or HTTP/2 request. Both support deadlines, so setting them cannot fail.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(httpsConnKey{}).(*httpsConn)
	if !s.enterStream(c.clientConn) {
		w.WriteHeader(http.StatusServiceUnavailable) // without a body, which a client could leave unread
		return
	}
	defer s.leaveStream(c.clientConn)

	control := http.NewResponseController(w)
	writeTime := c.limits.Write
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(c.limits.Read))
		if r.ProtoMajor == 1 {
			writeTime += c.limits.Read // net/http reads the rest of the body before it responds
		}
	}
	body, failure := s.answerRequest(c, r)
	size := int64(len(body))
	defer func() { c.unsent.Add(-size) }()
	if c.unsent.Add(size) > maxUnsentBytes {
		c.unsent.Add(-size)
		body, size, failure = nil, 0, &httpError{http.StatusServiceUnavailable, "too many replies are unread"}
	}
	_ = control.SetWriteDeadline(time.Now().Add(writeTime))

	header, status := w.Header(), http.StatusOK
	if failure == nil {
		header.Set("Content-Type", dnsMessageType)
		header.Set("Cache-Control", "max-age="+strconv.FormatUint(uint64(cacheLifetime(body)), 10))
	} else if status = failure.status; failure.text != "" {
		header.Set("Content-Type", "text/plain; charset=utf-8")
		body = []byte(failure.text + "\n")
	}
	if status == http.StatusMethodNotAllowed {
		header.Set("Allow", "GET, HEAD, POST")
	}
	header.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return
	}
	if _, err := w.Write(body); err != nil {
		s.log.Debug("dns reply not sent", "client", c.client, "error", err)
	}
}

// answerRequest returns the DNS reply to a request.
func (s *Server) answerRequest(c *httpsConn, r *http.Request) ([]byte, *httpError) {
	query, failure := readRequest(r)
	if failure != nil {
		return nil, failure
	}
	select {
	case c.pipeline <- struct{}{}:
		defer func() { <-c.pipeline }()
	default:
		return nil, &httpError{http.StatusServiceUnavailable, "too many queries at once"}
	}
	reply, err := s.exchange(c.clientConn, query)
	switch {
	case errors.Is(err, errEvicted):
		return nil, &httpError{http.StatusServiceUnavailable, err.Error()}
	case err != nil:
		return nil, &httpError{http.StatusInternalServerError, err.Error()}
	}
	return reply, nil
}

// readRequest returns the DNS query that a request carries.
func readRequest(r *http.Request) ([]byte, *httpError) {
	if r.URL.Path != wire.DoHPath {
		return nil, &httpError{status: http.StatusNotFound}
	}
	var query []byte
	var err error
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		text := r.URL.Query().Get("dns")
		if text == "" {
			return nil, &httpError{http.StatusBadRequest, `the parameter "dns" is missing: it holds the DNS message in base64url`}
		}
		if query, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "=")); err != nil {
			return nil, &httpError{http.StatusBadRequest, `the parameter "dns" is not base64url: ` + err.Error()}
		}
	case http.MethodPost:
		if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != dnsMessageType {
			return nil, &httpError{http.StatusUnsupportedMediaType, "Content-Type must be " + dnsMessageType}
		}
		if query, err = io.ReadAll(io.LimitReader(r.Body, maxQuery+1)); err != nil {
			return nil, &httpError{http.StatusBadRequest, "the body cannot be read"}
		}
	default:
		return nil, &httpError{http.StatusMethodNotAllowed, "use GET or POST"}
	}
	if len(query) > maxQuery {
		return nil, &httpError{http.StatusRequestEntityTooLarge, fmt.Sprintf("a DNS message can have at most %d octets", maxQuery)}
	}
	if h, ok := wire.ReadHeader(query); !ok || h.Response {
		return nil, &httpError{http.StatusBadRequest, "this is not a DNS query"}
	}
	return query, nil
}

// cacheLifetime returns how many seconds HTTP caches may keep a reply. That is the lowest TTL of its answers, or else
// the negative TTL of its SOA record (RFC 8484 section 5.1, RFC 2308 section 5).
func cacheLifetime(reply []byte) uint32 {
	h, ok := wire.ReadHeader(reply)
	if !ok {
		return 0
	}
	if rcode := int(reply[3] & 0xf); rcode != dns.RcodeSuccess && rcode != dns.RcodeNameError {
		return 0
	}
	off, ok := wire.SkipQuestions(reply, h.Counts[0])
	if !ok {
		return 0
	}
	lowest, found := uint32(wire.MaxTTL), false
	for i := range int(h.Counts[1]) + int(h.Counts[2]) {
		var r wire.Record
		if r, off, ok = wire.NextRecord(reply, off); !ok {
			return 0
		}
		answer := i < int(h.Counts[1])
		if !answer && (h.Counts[1] > 0 || r.Type != dns.TypeSOA || len(r.Data) < 4) {
			continue
		}
		lowest, found = min(lowest, r.TTL), true
		if !answer {
			lowest = min(lowest, binary.BigEndian.Uint32(r.Data[len(r.Data)-4:])) // SOA MINIMUM
		}
	}
	if !found {
		return 0
	}
	return lowest
}
