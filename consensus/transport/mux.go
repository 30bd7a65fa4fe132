package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"muster/catalog/admission"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
)

// Mux owns the server port's listener and all connections accepted on it or dialed by its layers.
type Mux struct {
	cfg      Config
	ln       net.Listener // nil for a Dialer
	refusals throttle.Log

	handshakes *admission.Gate // see strangerConn

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup // the accept loop, and connections not yet handed to a layer

	mu      sync.Mutex
	started bool
	closed  bool
	layers  map[byte]*Layer
	conns   map[*conn]struct{}
	sources map[string]int // open inbound connections by IP address
}

// Listen binds the port. No connection is served before Start.
func Listen(cfg Config) (*Mux, error) {
	ln, err := sockets.OrSystem(cfg.Network).Listen("tcp", strings.TrimPrefix(cfg.Addr, "[::]")) // an empty host binds all available address families
	if err != nil {
		return nil, fmt.Errorf("server port: %w", err)
	}
	return newMux(ln, cfg), nil
}

func newMux(ln net.Listener, cfg Config) *Mux {
	cfg = cfg.withDefaults()
	m := &Mux{
		cfg: cfg, ln: ln, refusals: throttle.Log{Interval: 10 * time.Second}, handshakes: newHandshakeGate(),
		layers: map[byte]*Layer{}, conns: map[*conn]struct{}{}, sources: map[string]int{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Addr returns the bound address.
func (m *Mux) Addr() net.Addr { return m.ln.Addr() }

// Layer returns the layer for a protocol, and creates it on first use. Connections for protocols without a layer are
// refused.
func (m *Mux) Layer(proto byte) *Layer {
	m.mu.Lock()
	defer m.mu.Unlock()
	l, ok := m.layers[proto]
	if !ok {
		l = newLayer(m, proto)
		m.layers[proto] = l
	}
	return l
}

// Start starts accepting connections. It does nothing if called again or after Close.
func (m *Mux) Start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.started || m.closed {
		return
	}
	m.started = true
	m.work.Go(m.accept)
}

// Close stops listening, closes all layers and connections, and waits for the mux's goroutines.
func (m *Mux) Close() error {
	m.mu.Lock()
	first := !m.closed
	m.closed = true
	m.mu.Unlock()
	m.cancel()
	var err error
	if first && m.ln != nil {
		err = m.ln.Close()
	}
	m.closeConns(func(*conn) bool { return true })
	m.work.Wait()
	return err
}

// accept accepts connections until the mux is closed. It retries all other errors, such as running out of file
// descriptors, because giving up would leave a running server unreachable.
func (m *Mux) accept() {
	backoff := wait.Backoff{Min: 5 * time.Millisecond, Max: time.Second}
	for {
		c, err := m.ln.Accept()
		if err == nil {
			backoff.Reset()
			m.serve(c)
			continue
		}
		if m.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		m.logRefusal("cannot accept connections on the server port", "error", err)
		if wait.Sleep(m.ctx, backoff.Next()) != nil {
			return
		}
	}
}

// serve applies the per-source limit, and then reads the protocol in a new goroutine so that a silent peer blocks
// nobody.
func (m *Mux) serve(raw net.Conn) {
	c := newConn(raw, m)
	c.source = sourceOf(raw)
	c.stranger = &strangerConn{Conn: raw, mux: m, source: c.source}

	m.mu.Lock()
	closed, overLimit := m.closed, m.sources[c.source] >= m.cfg.MaxPerSource
	if closed || overLimit {
		m.mu.Unlock()
		if !closed {
			m.logRefusal("connection refused: too many from this address", "remote", raw.RemoteAddr(), "limit", m.cfg.MaxPerSource)
		}
		raw.Close()
		return
	}
	m.sources[c.source]++
	m.conns[c] = struct{}{}
	m.work.Go(func() { m.route(c) })
	m.mu.Unlock()
}

// route reads the protocol and hands the connection to its layer.
func (m *Mux) route(c *conn) {
	proto, err := m.admit(c)
	if err != nil {
		switch {
		case m.ctx.Err() != nil, errors.Is(err, errSilent):
		case errors.Is(err, ErrHandshakeHangs):
			m.logRefusal("TCP connects, but the TLS handshake hangs", "remote", c.RemoteAddr(), "next", HangAdvice)
		default:
			m.logRefusal("connection refused", "remote", c.RemoteAddr(), "reason", err)
		}
		c.abort()
		return
	}
	m.mu.Lock()
	l := m.layers[proto]
	m.mu.Unlock()
	if l == nil {
		m.logRefusal("connection refused: unknown protocol", "remote", c.RemoteAddr(), "first_byte", proto)
		c.abort()
		return
	}
	l.deliver(c)
}

// Recheck aborts the TLS connections whose peer no longer passes [Config.CheckPeer].
func (m *Mux) Recheck() {
	peers := map[*conn]*tls.ConnectionState{}
	m.mu.Lock()
	for c := range m.conns {
		if c.peer != nil {
			peers[c] = c.peer
		}
	}
	m.mu.Unlock()
	for c, peer := range peers {
		if m.cfg.CheckPeer(*peer) != nil {
			c.abort()
		}
	}
}

// AbortAll aborts all connections. The port stays open.
func (m *Mux) AbortAll() { m.closeConns(func(*conn) bool { return true }) }

// closeConns aborts the matching connections.
func (m *Mux) closeConns(match func(*conn) bool) {
	m.mu.Lock()
	var matched []*conn
	for c := range m.conns {
		if match(c) {
			matched = append(matched, c)
		}
	}
	m.mu.Unlock()
	for _, c := range matched {
		c.abort()
	}
}

func sourceOf(c net.Conn) string {
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return a.IP.String()
	}
	return c.RemoteAddr().String()
}

// logRefusal logs at most one line every ten seconds, so that a port scanner cannot fill the disk.
func (m *Mux) logRefusal(msg string, args ...any) {
	if suppressed, ok := m.refusals.AllowKey(""); ok {
		m.cfg.Logger.Warn(msg, append(args, "unlogged_before", suppressed)...)
	}
}

// errSilent reports a peer that closed before it got a reply, as a port check does.
var errSilent = errors.New("it closed the connection before a reply")

// admit performs the TLS handshake if the peer asks for one, reads the protocol byte, and checks that the peer may use
// that protocol. It runs in the connection's own goroutine.
func (m *Mux) admit(c *conn) (proto byte, err error) {
	if proto, err = m.readProto(c); err != nil {
		if errors.Is(err, io.EOF) {
			err = errSilent
		}
		return 0, err
	}
	policy := m.cfg.TLS
	switch {
	case (proto == ProtoTLS || proto == ProtoEnroll) && peerHasClosed(c.raw):
		// Attempts pile up while a server stalls. Their handshakes would keep it from the peers that still wait.
		return 0, errSilent
	case proto == ProtoEnroll:
		c.Conn = c.stranger // it has its own handshake, and stays a stranger
		return proto, nil
	case proto != ProtoTLS && policy != nil && policy.VerifyIncoming():
		return 0, errors.New("it does not speak TLS, which verify_incoming asks for")
	case proto != ProtoTLS:
		return proto, nil
	case policy == nil:
		return 0, errors.New("it uses TLS, which is not configured here")
	}
	config := policy.ServerConfig()
	if config == nil {
		return 0, errors.New("it uses TLS, but this agent has no certificate")
	}
	secure := tls.Server(c.stranger, config)
	if err := m.acceptHandshake(secure); err != nil {
		return 0, err
	}
	c.stranger.release()

	if err := c.secure(secure); err != nil {
		return 0, err
	}
	if proto, err = m.readProto(c); err != nil {
		return 0, err
	}
	if proto == ProtoRaft {
		if err := policy.AuthorizeRaft(secure.ConnectionState()); err != nil {
			return 0, fmt.Errorf("it may not speak raft: %w", err)
		}
	}
	return proto, nil
}

// longHandshake is less than the time for which a client waits for a connection.
const longHandshake = 500 * time.Millisecond

// acceptHandshake performs the server's side of a handshake. A client gives up sooner than the server, so here a hang
// mostly looks like a peer that waits for a while and then closes the connection.
func (m *Mux) acceptHandshake(c *tls.Conn) error {
	watch := m.cfg.OwnDelay.Stopwatch()

	err := m.cfg.handshake(m.ctx, c)
	if errors.Is(err, io.EOF) && watch.Ran() >= longHandshake {
		return fmt.Errorf("%w: %w", err, m.cfg.causeOfHang())
	}
	return err
}

// readProto reads the protocol byte.
func (m *Mux) readProto(c *conn) (byte, error) {
	var first [1]byte
	_ = c.SetReadDeadline(time.Now().Add(m.cfg.FirstByteTimeout)) // fails only on a closed connection, and then Read fails too
	if _, err := io.ReadFull(c, first[:]); err != nil {
		return 0, fmt.Errorf("it did not send a protocol byte: %w", err)
	}
	_ = c.SetReadDeadline(time.Time{})
	return first[0], nil
}

// ErrHandshake is wrapped by the error of a failed TLS handshake, together with its cause.
var ErrHandshake = errors.New("TLS handshake")

// ErrHandshakeHangs is wrapped, beside [ErrHandshake], by the error of a handshake that has run out of time. A peer that
// dislikes a certificate says so at once. But the handshake has the first large packets of a connection, so it is where
// a tunnel that drops them shows.
var ErrHandshakeHangs = errors.New("it hangs although TCP connects, so check the MTU")

// HangAdvice says what to do about [ErrHandshakeHangs].
const HangAdvice = "check the MTU between the two hosts: a tunnel may drop large packets. Otherwise one of them is frozen or overloaded"

var errStarved = errors.New("it takes too long, and this agent is short of CPU")

// causeOfHang returns the likely reason why a handshake has run out of time.
func (c *Config) causeOfHang() error {
	if c.OwnDelay.Starved() {
		return errStarved
	}
	return ErrHandshakeHangs
}

// handshake performs a client or server TLS handshake with a timeout.
func (c *Config) handshake(ctx context.Context, conn *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, c.HandshakeTimeout)
	defer cancel()

	err := conn.HandshakeContext(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w (%w)", ErrHandshake, c.causeOfHang(), err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrHandshake, err)
	}
	return nil
}
