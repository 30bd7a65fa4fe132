package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"
)

// Layer is one protocol's share of the server port. It implements net.Listener.
type Layer struct {
	mux    *Mux
	proto  byte
	in     chan *conn
	ctx    context.Context // canceled when the layer or its mux is closed
	cancel context.CancelFunc
}

func newLayer(m *Mux, proto byte) *Layer {
	l := &Layer{mux: m, proto: proto, in: make(chan *conn)}
	l.ctx, l.cancel = context.WithCancel(m.ctx)
	return l
}

// Accept returns the next connection of this protocol, with the protocol byte consumed. After Close it returns
// net.ErrClosed.
func (l *Layer) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr returns the address that the mux is bound to.
func (l *Layer) Addr() net.Addr { return l.mux.Addr() }

// Close ends Accept and Dial, and closes all connections of this layer. Later connections for it are dropped. Other
// layers are unaffected.
func (l *Layer) Close() error {
	l.cancel()
	l.mux.closeConns(func(c *conn) bool { return c.layer == l })
	return nil
}

// deliver blocks until Accept takes an inbound connection.
func (l *Layer) deliver(c *conn) {
	if !l.track(c) {
		c.abort()
		return
	}
	select {
	case l.in <- c:
	case <-l.ctx.Done():
		c.abort()
	}
}

// track assigns a connection to this layer, so that Close finds it. It returns false if the layer is closed.
func (l *Layer) track(c *conn) bool {
	l.mux.mu.Lock()
	defer l.mux.mu.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	c.layer = l
	l.mux.conns[c] = struct{}{}
	return true
}

// Dial connects to this layer's protocol on the server at addr (host:port), in the local datacenter. timeout bounds the
// whole setup. If it is 0, only the TLS handshake is bounded.
func (l *Layer) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	ctx := context.Background()
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return l.DialContext(ctx, "", addr)
}

// DialContext connects to this layer's protocol on the server at addr (host:port). The server must belong to datacenter
// dc, where "" is the local one. ctx bounds only the setup, not the life of the connection. After Close, the error is
// net.ErrClosed.
//
// With TLS 1.3, a rejection of our certificate shows only at the first read.
func (l *Layer) DialContext(ctx context.Context, dc, addr string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	c, err := l.dial(ctx, dc, addr)
	if err != nil {
		if l.ctx.Err() != nil {
			err = net.ErrClosed
		}
		return nil, fmt.Errorf("dial server %s: %w", addr, err)
	}
	return c, nil
}

func (l *Layer) dial(ctx context.Context, dc, addr string) (net.Conn, error) {
	raw, err := l.mux.cfg.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := newConn(raw, l.mux)
	if !l.track(c) {
		c.abort()
		return nil, net.ErrClosed
	}
	if err := l.mux.sendProto(ctx, c, dc, addr, l.proto); err != nil {
		c.abort()
		return nil, err
	}
	return c, nil
}

// sendProto sends the protocol byte, after a TLS handshake if one is required.
func (m *Mux) sendProto(ctx context.Context, c *conn, dc, addr string, proto byte) error {
	if deadline, ok := ctx.Deadline(); ok {
		_ = c.raw.SetWriteDeadline(deadline) // fails only on a closed connection, and then Write fails too
		defer c.raw.SetWriteDeadline(time.Time{})
	}
	if policy := m.cfg.TLS; policy != nil && policy.VerifyOutgoing() {
		if _, err := c.raw.Write([]byte{ProtoTLS}); err != nil {
			return err
		}
		secure := tls.Client(c.raw, forServer(policy.ClientConfig(dc), addr))
		if err := m.cfg.handshake(ctx, secure); err != nil {
			return err
		}
		if err := c.secure(secure); err != nil {
			return err
		}
	}
	_, err := c.Write([]byte{proto})
	return err
}

// Dialer connects a client agent to server ports. It does not listen.
type Dialer struct{ layer *Layer }

// NewDialer returns a dialer for the RPC protocol. It uses only TLS, CheckPeer, HandshakeTimeout and Dial from cfg.
func NewDialer(cfg Config) *Dialer { return &Dialer{layer: newMux(nil, cfg).Layer(ProtoRPC)} }

// Dial is like [Layer.Dial].
func (d *Dialer) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	return d.layer.Dial(addr, timeout)
}

// DialContext is like [Layer.DialContext].
func (d *Dialer) DialContext(ctx context.Context, dc, addr string) (net.Conn, error) {
	return d.layer.DialContext(ctx, dc, addr)
}

// Recheck is like [Mux.Recheck].
func (d *Dialer) Recheck() { d.layer.mux.Recheck() }

// Close aborts dials in progress and closes all dialed connections.
func (d *Dialer) Close() error { return d.layer.mux.Close() }
