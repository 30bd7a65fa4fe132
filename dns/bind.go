package dns

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// bindAttempts limits the search for a port that is free for both UDP and TCP.
const bindAttempts = 10

// bind opens the sockets of an address. Port 0 picks one port for all of them.
func bind(addr netip.AddrPort) (binding, error) {
	for attempt := 1; ; attempt++ {
		b, err := bindOnce(addr, addr.Addr() == netip.IPv6Unspecified())
		if err == nil {
			return b, nil
		}
		if errors.Is(err, syscall.EADDRINUSE) && addr.Port() != 0 {
			if addr.Addr() == netip.IPv6Unspecified() { // IPv6 alone is better than no DNS
				if b, failed := bindOnce(addr, false); failed == nil {
					b.ipv4Err = err
					return b, nil
				}
			}
			return binding{}, err
		}
		if addr.Port() != 0 || attempt == bindAttempts {
			return binding{}, err
		}
	}
}

// bindOnce opens one TCP socket and the UDP sockets. Each UDP socket has one family, even for "::". Otherwise clients
// would have IPv4-mapped addresses, which match no configured network.
func bindOnce(addr netip.AddrPort, both bool) (b binding, err error) {
	defer func() {
		if err != nil {
			b.close()
		}
	}()
	tcp, hosts := net.TCPAddrFromAddrPort(addr), map[string]netip.Addr{"6": addr.Addr()}
	family := "6"
	switch {
	case addr.Addr().Is4():
		family, hosts = "4", map[string]netip.Addr{"4": addr.Addr()}
	case both:
		family, hosts["4"] = "", netip.IPv4Unspecified()
		tcp.IP = nil // all families that the system has
	}
	if b.tcp, err = net.ListenTCP("tcp"+family, tcp); err != nil {
		return b, err
	}
	b.addr = netip.AddrPortFrom(addr.Addr(), b.tcp.Addr().(*net.TCPAddr).AddrPort().Port())
	for family, host := range hosts {
		for range socketsPerAddress() {
			udp, err := listenUDP("udp"+family, netip.AddrPortFrom(host, b.addr.Port()))
			if len(hosts) > 1 && errors.Is(err, syscall.EAFNOSUPPORT) {
				break // the system has no IPv6
			}
			if err != nil {
				return b, err
			}
			b.udp = append(b.udp, udp)
		}
	}
	return b, nil
}
