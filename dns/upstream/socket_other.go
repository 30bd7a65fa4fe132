//go:build !linux

package upstream

import "net"

// Only Linux is known to take the port from a disconnected socket. Elsewhere each query gets a new socket.

func disconnect(*net.UDPConn) bool { return false }
func reconnect(*net.UDPConn) bool  { return false }
