package pathmtu

import (
	"errors"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// mtu returns the path MTU to an address as the kernel knows it, or 0.
func mtu(to netip.Addr) int {
	const anyPort = 53 // connecting sends nothing
	to = to.Unmap()
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, anyPort)))
	if err != nil {
		return 0
	}
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	level, option := unix.IPPROTO_IP, unix.IP_MTU
	if to.Is6() {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_MTU
	}
	octets := 0
	e := raw.Control(func(fd uintptr) { octets, err = unix.GetsockoptInt(int(fd), level, option) })
	if errors.Join(err, e) != nil {
		return 0
	}
	return octets
}
