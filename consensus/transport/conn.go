package transport

import (
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// conn is a connection the mux knows of until it is closed.
type conn struct {
	net.Conn          // what is read and written: TLS, or raw itself; only its owner touches it
	raw      net.Conn // the TCP connection below
	mux      *Mux
	source   string      // IP address of an inbound connection, "" for a dialed one
	layer    *Layer      // under mux.mu; nil until its protocol is known
	expiry   *time.Timer // under mux.mu; cuts the connection when a certificate expires
	silent   atomic.Bool
	once     sync.Once
	err      error
}

func newConn(raw net.Conn, m *Mux) *conn {
	return &conn{Conn: raw, raw: raw, mux: m}
}

// secure switches to TLS after the handshake. The connection ends when one of its certificates expires, and the next handshake
// decides again. Otherwise a feed would keep a copy current while every new connection, and so every write, fails.
func (c *conn) secure(t *tls.Conn) {
	c.Conn = t
	state := t.ConnectionState()
	ends := []time.Time{c.mux.cfg.TLS.Expiry()}
	for _, cert := range append(slices.Concat(state.VerifiedChains...), state.PeerCertificates...) {
		ends = append(ends, cert.NotAfter)
	}
	ends = slices.DeleteFunc(ends, time.Now().After) // the handshake did not depend on these
	c.mux.mu.Lock()
	defer c.mux.mu.Unlock()
	if _, open := c.mux.conns[c]; open && len(ends) > 0 {
		c.expiry = time.AfterFunc(time.Until(slices.MinFunc(ends, time.Time.Compare)), c.cut)
	}
}

// Certified reports whether the peer has shown a certificate that the CA has signed.
func (c *conn) Certified() bool {
	secure, is := c.Conn.(*tls.Conn)
	return is && len(secure.ConnectionState().VerifiedChains) > 0
}

// CertifiedServer reports whether that certificate names a server of this datacenter.
func (c *conn) CertifiedServer() bool {
	secure, is := c.Conn.(*tls.Conn)
	return is && c.mux.cfg.TLS.IsServer(secure.ConnectionState())
}

// MaySpeakRaft reports whether the port would accept raft from the peer.
func (c *conn) MaySpeakRaft() bool {
	if secure, is := c.Conn.(*tls.Conn); is {
		return c.mux.cfg.TLS.AuthorizeRaft(secure.ConnectionState()) == nil
	}
	return c.mux.cfg.TLS == nil || !c.mux.cfg.TLS.VerifyIncoming()
}

// Close closes the connection and gives its place to the next of its source.
func (c *conn) Close() error { return c.end(func() error { return c.Conn.Close() }) }

// cut closes the connection without the farewell of TLS, for which a peer that
// does not read could make us wait.
func (c *conn) cut() { _ = c.end(func() error { return c.raw.Close() }) }

func (c *conn) end(how func() error) error {
	c.once.Do(func() {
		m := c.mux
		m.mu.Lock()
		delete(m.conns, c)
		if c.expiry != nil {
			c.expiry.Stop()
		}
		if c.source != "" {
			if m.sources[c.source]--; m.sources[c.source] == 0 {
				delete(m.sources, c.source)
			}
		}
		m.mu.Unlock()
		c.err = how()
	})
	return c.err
}
