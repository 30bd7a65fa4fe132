package apibackend

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"muster/catalog/pkg/sockets"
	"muster/catalog/stats"
	"muster/catalog/view"
	"muster/cmd/internal/bridges"
	"muster/consensus/certs"
	"muster/consensus/gossip"
	"muster/consensus/transport"
)

func TestErrorCodes(t *testing.T) {
	reset := &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	alert := &net.OpError{Op: "remote error", Err: errors.New("bad certificate")}
	inHandshake := func(err error) error { return fmt.Errorf("%w: %w", transport.ErrHandshake, err) }

	for _, c := range []struct {
		name   string
		codeOf func(error) stats.Code
		err    error
		want   stats.Code
	}{
		{"another key", joinCode, &gossip.MismatchError{Mismatch: gossip.OtherKey}, stats.Code(gossip.OtherKey)},
		{"another datacenter", joinCode, errors.Join(io.EOF, gossip.ErrOtherDatacenter), stats.OtherDatacenter},
		{"a name in use", joinCode, gossip.ErrNameTaken, stats.NameTaken},
		{"nobody answers", joinCode, syscall.ECONNREFUSED, stats.Other},

		{"another domain", feedCode, inHandshake(certs.ErrOtherName), stats.OtherServerName},
		{"a token without node:write", feedCode, view.ErrTokenRefused, stats.TokenRefused},
		{"an old server", feedCode, view.ErrOldServer, stats.OldServer},
		{"a closed port", feedCode, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, stats.Unreachable},
		{"lost large packets", feedCode, inHandshake(transport.ErrHandshakeHangs), stats.HandshakeHangs},
		{"a closed handshake", feedCode, inHandshake(io.EOF), stats.HandshakeCutOff},
		{"a reset handshake", feedCode, inHandshake(reset), stats.HandshakeCutOff},
		{"a refused certificate", feedCode, inHandshake(alert), stats.Other},
		{"a reset connection", feedCode, reset, stats.CutOff},
		{"a closed connection", feedCode, io.ErrUnexpectedEOF, stats.CutOff},
		{"a server whose name looks like a cause", feedCode, errors.New("GEOFF is silent"), stats.Other},

		{"no such address", listenCode, sockets.ErrAbsent, stats.AddressAbsent},
		{"an open bridge", listenCode, bridges.ErrKeptOut, stats.KeptOut},
		{"a port in use", listenCode, syscall.EADDRINUSE, stats.Other},
	} {
		if got := c.codeOf(fmt.Errorf("wrapped: %w", c.err)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
