package dns

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketsPerAddress returns the number of UDP sockets per address. The kernel spreads clients over them, and each has a
// worker.
func socketsPerAddress() int { return runtime.GOMAXPROCS(0) }

// listenUDP opens a batch socket, or an ordinary one if the kernel or a seccomp filter refuses the batch calls.
func listenUDP(network string, addr netip.AddrPort) (udpSocket, error) {
	if !batchesSupported() {
		return listenSingle(network, addr)
	}
	return listenBatch(network, addr)
}

// adopt takes over a bound socket. It leaves SO_REUSEPORT and IPV6_V6ONLY as the socket's creator set them.
func adopt(c *net.UDPConn) (udpSocket, error) {
	network, addr := "udp6", addrOf(c.LocalAddr())
	if addr.Is4() {
		network = "udp4"
	}
	raw, err := c.SyscallConn()
	if err == nil {
		e := raw.Control(func(fd uintptr) { err = disableFragmentation(network, int(fd)) })
		err = errors.Join(err, e)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	if !batchesSupported() {
		return adoptSingle(c)
	}
	defer c.Close()
	return adoptBatch(network, raw, addr)
}

// shareAddress is setSharing for net.ListenConfig.
func shareAddress(network, _ string, c syscall.RawConn) error {
	var err error
	if e := c.Control(func(fd uintptr) { err = setSharing(network, int(fd)) }); e != nil {
		return e
	}
	return err
}

// setSharing lets several sockets bind one address, and disables fragmentation. A second agent cannot join unnoticed,
// because the TCP socket is bound first and is not shared.
func setSharing(network string, fd int) error {
	return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1), disableFragmentation(network, fd))
}

// disableFragmentation makes the kernel send a reply in one piece or not at all (RFC 9715). Forged fragments then
// cannot alter a reply, and forged ICMP messages cannot lower the path MTU. The kernel also saves generating fragment
// IDs.
func disableFragmentation(network string, fd int) error {
	level, option, probe := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE
	if network == "udp6" {
		level, option, probe = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE
	}
	return unix.SetsockoptInt(fd, level, option, probe)
}
