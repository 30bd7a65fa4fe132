package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
)

// bindAttempts limits the search for a port that is free for both UDP and TCP.
const bindAttempts = 10

// bind opens the sockets of an address. Port 0 picks one port for all of them.
func bind(on sockets.Network, addr netip.AddrPort) (binding, error) {
	for attempt := 1; ; attempt++ {
		b, err := bindOnce(on, addr, addr.Addr() == netip.IPv6Unspecified())
		if err == nil {
			return b, nil
		}
		if errors.Is(err, syscall.EADDRINUSE) && addr.Port() != 0 {
			if addr.Addr() == netip.IPv6Unspecified() { // IPv6 alone is better than no DNS
				if b, failed := bindOnce(on, addr, false); failed == nil {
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
func bindOnce(on sockets.Network, addr netip.AddrPort, both bool) (b binding, err error) {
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
	if b.tcp, err = on.Listen("tcp"+family, tcp.String()); err != nil {
		return b, err
	}
	b.addr = netip.AddrPortFrom(addr.Addr(), b.tcp.Addr().(*net.TCPAddr).AddrPort().Port())
	for family, host := range hosts {
		udp, err := bindUDP(on, "udp"+family, netip.AddrPortFrom(host, b.addr.Port()))
		b.udp = append(b.udp, udp...)
		if err != nil && (len(hosts) == 1 || !errors.Is(err, syscall.EAFNOSUPPORT)) { // the system may have no IPv6
			return b, err
		}
	}
	return b, nil
}

// bindUDP opens the UDP sockets of one address and family. On error it also returns those that are open. Several sockets
// per address need the kernel's socket options.
func bindUDP(on sockets.Network, network string, addr netip.AddrPort) (all []udpSocket, err error) {
	if _, kernel := on.(sockets.System); !kernel {
		c, err := on.ListenUDP(network, net.UDPAddrFromAddrPort(addr))
		if err != nil {
			return nil, err
		}
		return []udpSocket{singleSocket{UDPConn: c}}, nil
	}
	for range socketsPerAddress() {
		c, err := listenUDP(network, addr)
		if err != nil {
			return all, err
		}
		all = append(all, c)
	}
	return all, nil
}

// SocketName marks inherited sockets that the server uses whatever their address. It is the FileDescriptorName= of a
// systemd socket unit.
const SocketName = "dns"

// adoptAll groups inherited sockets by address. Each address needs one TCP listener and at least one UDP socket. The
// caller keeps the files.
func adoptAll(files []*os.File) (all []inherited, err error) {
	defer func() {
		if err != nil {
			for _, p := range all {
				p.close()
			}
		}
	}()
	for _, f := range files {
		l, c, err := openFile(f)
		if err != nil {
			return all, fmt.Errorf("inherited socket %q: %w", f.Name(), err)
		}
		addr := addrPortOf(l, c)
		i := slices.IndexFunc(all, func(p inherited) bool { return p.addr == addr })
		if i < 0 {
			i = len(all)
			all = append(all, inherited{binding: binding{addr: addr}, name: f.Name()})
		}
		if l != nil {
			if all[i].tcp != nil {
				_ = l.Close()
				return all, fmt.Errorf("inherited socket %q: %s has two TCP sockets", f.Name(), addr)
			}
			all[i].tcp = l
			continue
		}
		udp, err := adopt(c)
		if err != nil {
			return all, fmt.Errorf("inherited socket %q: %w", f.Name(), err)
		}
		all[i].udp = append(all[i].udp, udp)
	}
	return all, nil
}

// inherited holds the inherited sockets of one address, and the name of the first.
type inherited struct {
	binding
	name string
}

// validate returns an error if the TCP or the UDP socket is missing.
func (p *inherited) validate() error {
	switch {
	case p.tcp == nil:
		return catalog.Errorf(catalog.Invalid, "for %s only a socket for UDP was passed: DNS needs ListenStream= beside ListenDatagram=", p.addr)
	case len(p.udp) == 0:
		return catalog.Errorf(catalog.Invalid, "for %s only a socket for TCP was passed: DNS needs ListenDatagram= beside ListenStream=", p.addr)
	}
	return nil
}

// openFile returns a file as either a TCP listener or a UDP socket.
func openFile(f *os.File) (*net.TCPListener, *net.UDPConn, error) {
	l, err := net.FileListener(f)
	if err == nil {
		if tcp, ok := l.(*net.TCPListener); ok {
			return tcp, nil, nil
		}
		_ = l.Close()
		return nil, nil, fmt.Errorf("%s is neither TCP nor UDP", l.Addr().Network())
	}
	c, other := net.FilePacketConn(f)
	if other != nil {
		return nil, nil, errors.Join(err, other)
	}
	if udp, ok := c.(*net.UDPConn); ok {
		return nil, udp, nil
	}
	_ = c.Close()
	return nil, nil, fmt.Errorf("%s is neither TCP nor UDP", c.LocalAddr().Network())
}

func addrPortOf(l *net.TCPListener, c *net.UDPConn) netip.AddrPort {
	var a netip.AddrPort
	if l != nil {
		a = l.Addr().(*net.TCPAddr).AddrPort()
	} else {
		a = c.LocalAddr().(*net.UDPAddr).AddrPort()
	}
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// listen binds the server's addresses. It uses an inherited socket instead if one has the address, and adds those named
// SocketName. Other inherited sockets are ignored with a warning.
func (s *Server) listen(on sockets.Network, files []*os.File) error {
	given, err := adoptAll(files)
	if err != nil {
		return err
	}
	pick := func(want func(p inherited) bool) (*inherited, bool) {
		i := slices.IndexFunc(given, want)
		if i < 0 {
			return nil, false
		}
		p := given[i]
		given = slices.Delete(given, i, i+1)
		return &p, true
	}
	defer func() {
		for _, p := range given {
			s.log.Warn("ignoring an inherited socket: neither its address nor its name is for DNS", "name", p.name, "address", p.addr.String(), "want", SocketName)
			p.close()
		}
	}()
	for _, a := range s.cfg.Addrs {
		addr := netip.MustParseAddrPort(a) // validated
		if p, ok := pick(func(p inherited) bool { return p.addr == addr }); ok {
			s.binds = append(s.binds, p.binding)
			if err := p.validate(); err != nil {
				return err
			}
			continue
		}
		b, err := bind(on, addr)
		if err != nil {
			return err
		}
		if b.ipv4Err != nil {
			s.log.Warn("DNS answers on IPv6 only: another program has the port on an IPv4 address. List the addresses to use instead of ::",
				"address", a, "error", b.ipv4Err)
		}
		s.binds = append(s.binds, b)
	}
	for {
		p, ok := pick(func(p inherited) bool { return p.name == SocketName })
		if !ok {
			return nil
		}
		s.binds = append(s.binds, p.binding)
		if err := p.validate(); err != nil {
			return err
		}
	}
}
