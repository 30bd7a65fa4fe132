package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"
)

// errSilent reports a peer that connected and closed without sending anything, as a port check does.
var errSilent = errors.New("it closed the connection without sending anything")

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
	secure := tls.Server(c.raw, config)
	if err := handshake(m.ctx, secure, m.cfg.HandshakeTimeout); err != nil {
		return 0, err
	}
	c.secure(secure)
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

// readProto reads the protocol byte.
func (m *Mux) readProto(c *conn) (byte, error) {
	var first [1]byte
	_ = c.SetReadDeadline(time.Now().Add(m.cfg.FirstByteTimeout)) // fails only on a closed connection, and then Read fails too
	if _, err := io.ReadFull(c, first[:]); err != nil {
		return 0, fmt.Errorf("it did not name a protocol: %w", err)
	}
	_ = c.SetReadDeadline(time.Time{})
	return first[0], nil
}

// handshake performs a client or server TLS handshake with a timeout.
func handshake(ctx context.Context, c *tls.Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	return nil
}
