package probes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
)

// dial connects to a check's target. If secure is set, it uses TLS and offers protos by ALPN. It tries all addresses of
// a host name, both IP families in parallel (RFC 8305).
func dial(ctx context.Context, def *catalog.CheckDefinition, policy *egress, address string, secure bool, protos ...string) (net.Conn, error) {
	dialer := policy.dialer()
	if !def.Hold {
		dialer.KeepAlive = -1 // it takes four system calls, and a probe has its timeout
	}

	if watch := watchOf(ctx); watch != nil {
		allow := dialer.Control
		dialer.Control = func(network, address string, c syscall.RawConn) error {
			watch.dialing(address)
			if allow == nil {
				return nil
			}
			return allow(network, address, c)
		}
	}
	if !secure {
		return policy.connect(ctx, dialer, "tcp", address)
	}
	return dialTLS(ctx, policy, dialer, def, address, protos...)
}

func dialTLS(ctx context.Context, policy *egress, dialer *net.Dialer, def *catalog.CheckDefinition, address string, protos ...string) (net.Conn, error) {
	cfg, err := tlsConfig(def, protos...)
	if err != nil {
		return nil, err
	}
	raw, err := policy.connect(ctx, dialer, "tcp", address)
	if err != nil {
		return nil, err
	}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(address) // the dial has parsed it
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close() // the handshake's error is the one that matters
		return nil, err
	}
	return conn, nil
}

// tlsConfig returns the TLS settings of a probe. An empty server name means the target's host. The files are read on
// every call, because certificates are renewed in place.
func tlsConfig(def *catalog.CheckDefinition, protos ...string) (*tls.Config, error) {
	cfg := &tls.Config{
		ServerName:         def.TLSServerName,
		InsecureSkipVerify: def.TLSSkipVerify, // set by the check definition
		MinVersion:         tls.VersionTLS12,
		NextProtos:         protos,
	}
	if def.TLSCAFile != "" {
		text, err := os.ReadFile(def.TLSCAFile)
		if err != nil {
			return nil, fmt.Errorf("tls_ca_file: %w", err)
		}
		cfg.RootCAs = x509.NewCertPool()
		if !cfg.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("tls_ca_file: %s holds no certificate", def.TLSCAFile)
		}
	}
	if def.TLSCertFile != "" {
		pair, err := tls.LoadX509KeyPair(def.TLSCertFile, def.TLSKeyFile)
		if err != nil {
			return nil, fmt.Errorf("tls_cert_file: %w", err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg, nil
}

// interruptOnCancel aborts reads and writes on conn when ctx ends. Call release when they are done.
func interruptOnCancel(ctx context.Context, conn net.Conn) (release func() bool) {
	return context.AfterFunc(ctx, func() {
		// A deadline in the past wakes pending calls. It fails only on a closed connection, which has none.
		conn.SetDeadline(time.Unix(1, 0))
	})
}

// egress is where probes may connect. Nil allows all addresses of the host's network.
type egress struct {
	network sockets.Network
	rule    Policy
}

// restricted reports whether some addresses are denied.
func (policy *egress) restricted() bool { return policy != nil && policy.rule != nil }

// connect dials with a dialer that derives from policy.dialer.
func (policy *egress) connect(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	if policy == nil {
		return d.DialContext(ctx, network, address)
	}
	return sockets.OrSystem(policy.network).Dial(ctx, d, network, address)
}

// deniedError marks an address that the agent may not contact. It makes the probe inconclusive, not critical.
type deniedError struct{ error }

func (r *deniedError) Unwrap() error { return r.error }

func (policy *egress) allow(a netip.Addr) error {
	if !policy.restricted() {
		return nil
	}
	if err := policy.rule.Allow(a.Unmap().WithZone("")); err != nil {
		return &deniedError{err}
	}
	return nil
}

// dialer returns a dialer that checks each resolved address just before it connects. Host names, redirects and DNS
// rebinding therefore cannot bypass the policy.
func (policy *egress) dialer() *net.Dialer {
	if !policy.restricted() {
		return &net.Dialer{}
	}
	return &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return &deniedError{err}
		}
		return policy.allow(at.Addr())
	}}
}
