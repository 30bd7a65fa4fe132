//go:build !linux

package pathmtu

import "net/netip"

// mtu returns 0, because the path MTU is read only on Linux.
func mtu(netip.Addr) int { return 0 }
