//go:build !linux

package transport

import (
	"net"
	"time"
)

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT. Gossip detects a dead host later.
func setUserTimeout(net.Conn, time.Duration) error { return nil }

// peerHasClosed returns false, because it needs Linux's POLLRDHUP. The handshake then finds out.
func peerHasClosed(net.Conn) bool { return false }
