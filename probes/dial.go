package probes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"muster/catalog"
)

// dial connects to a check's target. If secure is set, it uses TLS and offers protos by ALPN. It tries all addresses of
// a host name, both IP families in parallel (RFC 8305).
func dial(ctx context.Context, def *catalog.CheckDefinition, policy egressPolicy, address string, secure bool, protos ...string) (net.Conn, error) {
	dialer := policy.dialer()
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
		return dialer.DialContext(ctx, "tcp", address)
	}
	return dialTLS(ctx, dialer, def, address, protos...)
}

func dialTLS(ctx context.Context, dialer *net.Dialer, def *catalog.CheckDefinition, address string, protos ...string) (net.Conn, error) {
	cfg, err := tlsConfig(def, protos...)
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: dialer, Config: cfg}).DialContext(ctx, "tcp", address)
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
