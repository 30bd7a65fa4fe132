package transport

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/sockets"
)

// conn is a connection that the mux tracks until it is closed.
type conn struct {
	net.Conn               // TLS, or raw itself; used only by the connection's owner
	raw      net.Conn      // the underlying TCP connection
	stranger *strangerConn // raw, until a handshake has shown the peer; nil if outbound
	mux      *Mux
	source   string               // the peer's IP address if inbound, else ""
	layer    *Layer               // guarded by mux.mu; nil until the protocol is known
	expiry   *time.Timer          // guarded by mux.mu; aborts the connection when a certificate expires
	expires  time.Time            // when that happens; set before the owner gets the connection
	peer     *tls.ConnectionState // guarded by mux.mu; nil without TLS
	once     sync.Once
	err      error
}

func newConn(raw net.Conn, m *Mux) *conn {
	return &conn{Conn: raw, raw: raw, mux: m}
}

// secure switches to TLS after the handshake, and aborts the connection when one of its certificates expires. Otherwise
// a long-lived feed would keep a client's catalog current while every new connection, and so every write, fails. It
// returns an error if the peer is not trusted.
func (c *conn) secure(t *tls.Conn) error {
	c.Conn = t
	state := t.ConnectionState()
	ends := []time.Time{c.mux.cfg.TLS.Expiry()}
	for _, cert := range append(slices.Concat(state.VerifiedChains...), state.PeerCertificates...) {
		ends = append(ends, cert.NotAfter)
	}
	ends = slices.DeleteFunc(ends, time.Now().After) // already expired, so the handshake did not rely on them
	c.mux.mu.Lock()
	c.peer = &state // before the check, so that a concurrent Recheck cannot miss the connection
	if _, open := c.mux.conns[c]; open && len(ends) > 0 {
		c.expires = slices.MinFunc(ends, time.Time.Compare)
		c.expiry = time.AfterFunc(time.Until(c.expires), c.abort)
	}
	c.mux.mu.Unlock()
	return c.mux.cfg.CheckPeer(state)
}

// Expiry returns when the connection is aborted because a certificate expires. It is zero if that never happens.
func (c *conn) Expiry() time.Time { return c.expires }

// Certified reports whether the peer presented a certificate signed by the CA.
func (c *conn) Certified() bool {
	secure, is := c.Conn.(*tls.Conn)
	return is && len(secure.ConnectionState().VerifiedChains) > 0
}

// Certificate returns the peer's verified certificate, or nil.
func (c *conn) Certificate() *x509.Certificate {
	if !c.Certified() {
		return nil
	}
	return c.Conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
}

// CertifiedServer reports whether the peer presented a verified certificate of a server in this datacenter.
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

// Close closes the connection and frees its slot in the per-source limit.
func (c *conn) Close() error { return c.end(func() error { return c.Conn.Close() }) }

// abort closes the connection without TLS's close_notify, which can block if the peer is not reading.
func (c *conn) abort() { _ = c.end(func() error { return c.raw.Close() }) }

func (c *conn) end(closeConn func() error) error {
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

		if c.stranger != nil {
			c.stranger.release()
		}
		c.err = closeConn()
	})
	return c.err
}

// LimitSilence makes the connection fail if sent data stays unacknowledged for longer than limit.
func (c *conn) LimitSilence(limit time.Duration) error {
	if s, ok := c.raw.(sockets.SilenceLimiter); ok {
		return s.LimitSilence(limit)
	}
	return setUserTimeout(c.raw, limit)
}
