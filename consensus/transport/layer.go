package transport

import (
	"context"
	"net"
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
