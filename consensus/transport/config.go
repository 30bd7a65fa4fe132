package transport

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/sockets"
)

// The first byte of a connection selects one of these protocols. The values are not letters, so that stray HTTP and TLS
// clients are recognized and refused.
const (
	ProtoRaft byte = 0x01
	ProtoRPC  byte = 0x02
	// ProtoTLS starts a TLS handshake. The real protocol byte follows inside TLS.
	ProtoTLS byte = 0x03
	// ProtoEnroll is the only protocol that needs no certificate. Its layer does its own TLS handshake.
	ProtoEnroll byte = 0x04
)

// TLS supplies certificates and TLS policy. It is consulted for every connection, so reloaded certificates take effect
// immediately. Its methods must be safe for concurrent use and must not block.
type TLS interface {
	// VerifyIncoming reports whether connections without TLS are refused.
	VerifyIncoming() bool
	// VerifyOutgoing reports whether connections are dialed with TLS.
	VerifyOutgoing() bool
	// ServerConfig returns the configuration for one inbound connection. Nil means that there is no certificate, and
	// TLS connections are refused. The transport does not modify it.
	ServerConfig() *tls.Config
	// ClientConfig returns the configuration for one connection to a server in datacenter, where "" is the local one.
	// The transport does not modify it.
	ClientConfig(datacenter string) *tls.Config
	// AuthorizeRaft returns why the peer of an inbound connection may not use raft, or nil.
	AuthorizeRaft(tls.ConnectionState) error
	// IsServer reports whether the peer of an incoming connection proved that it is a server of this datacenter.
	IsServer(tls.ConnectionState) bool
	// Expiry returns when this agent's certificate expires.
	Expiry() time.Time
}

// Config configures a Mux or a Dialer.
type Config struct {
	// Addr is the host:port to bind. Port 0 picks a free port.
	Addr string
	// Logger gets at most one line every ten seconds about refused connections. Nil discards them.
	Logger *slog.Logger
	// TLS secures the connections. If it is nil, all connections are plaintext.
	TLS TLS
	// CheckPeer returns why the peer of a TLS connection is not trusted, or nil. It is called after the handshake on
	// both sides, and by Recheck. It may be nil.
	CheckPeer func(tls.ConnectionState) error
	// FirstByteTimeout is how long a peer may take to send its protocol byte. With TLS it applies both before and after
	// the handshake. The default is 5 s.
	FirstByteTimeout time.Duration
	// HandshakeTimeout bounds a TLS handshake on either side. The default is 5 s.
	HandshakeTimeout time.Duration
	// MaxPerSource limits the open connections from one IP address. The default is 200.
	MaxPerSource int
	// Network is where Addr is bound. Nil means the host's network.
	Network sockets.Network
	// Dial makes outbound TCP connections. The default is a net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// OwnDelay tells a handshake that the network holds up from one that this agent does. It may be nil.
	OwnDelay *owndelay.Meter
}

const (
	defaultFirstByteTimeout = 5 * time.Second
	defaultHandshakeTimeout = 5 * time.Second
	defaultMaxPerSource     = 200
)

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.FirstByteTimeout <= 0 {
		c.FirstByteTimeout = defaultFirstByteTimeout
	}
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = defaultHandshakeTimeout
	}
	if c.MaxPerSource <= 0 {
		c.MaxPerSource = defaultMaxPerSource
	}
	if c.CheckPeer == nil {
		c.CheckPeer = func(tls.ConnectionState) error { return nil }
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	return c
}
