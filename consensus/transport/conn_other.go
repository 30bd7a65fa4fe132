//go:build !linux

package transport

import (
	"net"
	"time"
)

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT. Gossip detects a dead host later.
func setUserTimeout(net.Conn, time.Duration) error { return nil }
