package apibackend

import (
	"errors"
	"io"
	"net"
	"syscall"

	"muster/catalog/pkg/sockets"
	"muster/catalog/stats"
	"muster/catalog/view"
	"muster/cmd/internal/bridges"
	"muster/consensus/certs"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
	"muster/consensus/transport"
)

// joinCode returns the kind of a failure to join a gossip pool.
func joinCode(err error) stats.Code {
	switch mismatch := gossip.MismatchOf(err); {
	case mismatch != "":
		return stats.Code(mismatch)
	case errors.Is(err, gossip.ErrOtherDatacenter):
		return stats.OtherDatacenter
	case errors.Is(err, gossip.ErrNameTaken):
		return stats.NameTaken
	}
	return stats.Other
}

// feedCode returns the kind of a failure to follow a server.
func feedCode(err error) stats.Code {
	switch {
	case errors.Is(err, certs.ErrOtherName):
		return stats.OtherServerName
	case errors.Is(err, view.ErrTokenRefused):
		return stats.TokenRefused
	case errors.Is(err, view.ErrOldServer):
		return stats.OldServer
	case rpc.IsUnreachable(err):
		return stats.Unreachable
	case errors.Is(err, transport.ErrHandshakeHangs):
		return stats.HandshakeHangs
	case errors.Is(err, transport.ErrHandshake) && (isCutOff(err) || isFailedRead(err)):
		return stats.HandshakeCutOff
	case isCutOff(err):
		return stats.CutOff
	}
	return stats.Other
}

// isCutOff reports whether the other side has closed or reset a connection.
func isCutOff(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

func isFailedRead(err error) bool {
	op, is := errors.AsType[*net.OpError](err)
	return is && op.Op == "read"
}

// listenCode returns the kind of a failure to listen on an address.
func listenCode(err error) stats.Code {
	switch {
	case errors.Is(err, sockets.ErrAbsent):
		return stats.AddressAbsent
	case errors.Is(err, bridges.ErrKeptOut):
		return stats.KeptOut
	}
	return stats.Other
}
