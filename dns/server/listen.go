package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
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
func (o *opener) bind(addr netip.AddrPort) (binding, error) {
	for attempt := 1; ; attempt++ {
		b, err := o.bindFamilies(addr)
		if err == nil || addr.Port() != 0 || attempt == bindAttempts {
			return b, err
		}
	}
}

// bindFamilies binds an address, and for "::" also 0.0.0.0. Each socket has one family. Otherwise clients would have
// IPv4-mapped addresses, which match no configured network.
func (o *opener) bindFamilies(addr netip.AddrPort) (binding, error) {
	b, err := o.bindFamily(addr)
	if addr.Addr() != netip.IPv6Unspecified() {
		return b, err
	}
	if errors.Is(err, syscall.EAFNOSUPPORT) { // the system has no IPv6
		b, err = binding{addr: addr}, nil
	}
	if err != nil {
		return b, err
	}
	ipv4, err := o.bindFamily(netip.AddrPortFrom(netip.IPv4Unspecified(), b.addr.Port()))
	switch {
	case err == nil:
		b.addr = netip.AddrPortFrom(addr.Addr(), ipv4.addr.Port())
		b.tcp = append(b.tcp, ipv4.tcp...)
		b.udp = append(b.udp, ipv4.udp...)
	case errors.Is(err, syscall.EADDRINUSE) && addr.Port() != 0 && len(b.tcp) > 0: // IPv6 alone is better than no DNS
		b.ipv4Err = err
	default:
		b.close()
		return binding{}, err
	}
	return b, nil
}

// bindFamily opens one TCP socket and the UDP sockets.
func (o *opener) bindFamily(addr netip.AddrPort) (binding, error) {
	l, err := o.listenTCP(socketID{"tcp" + familyOf(addr), addr})
	if err != nil {
		return binding{}, err
	}
	b := binding{addr: netip.AddrPortFrom(addr.Addr(), addrPortOf(l.Addr()).Port()), tcp: []net.Listener{l}}
	if b.udp, err = o.bindUDP(socketID{"udp" + familyOf(addr), b.addr}); err != nil {
		b.close()
		return binding{}, err
	}
	return b, nil
}

// bindUDP opens the UDP sockets of one address and family. On error it also returns those that are open. Several sockets
// per address need the kernel's socket options.
func (o *opener) bindUDP(id socketID) (all []udpSocket, err error) {
	if _, kernel := o.network.(sockets.System); !kernel {
		c, err := o.network.ListenUDP(id.network, net.UDPAddrFromAddrPort(id.addr))
		if err != nil {
			return nil, err
		}
		return []udpSocket{singleSocket{UDPConn: c}}, nil
	}
	for previous := o.take(id); previous != nil; previous = o.take(id) { // each may hold queries
		c, err := adopt(previous.(*net.UDPConn))
		if err != nil {
			return all, err
		}
		all = append(all, c)
	}
	for len(all) < socketsPerAddress() {
		c, err := whenReleased(o, id, func() (udpSocket, error) { return listenUDP(id.network, id.addr) })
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
		socket, id, err := openFile(f)
		if err != nil {
			return all, fmt.Errorf("inherited socket %q: %w", f.Name(), err)
		}
		i := slices.IndexFunc(all, func(p inherited) bool { return p.addr == id.addr })
		if i < 0 {
			i = len(all)
			all = append(all, inherited{binding: binding{addr: id.addr, managed: true}, name: f.Name()})
		}
		if l, isTCP := socket.(*net.TCPListener); isTCP {
			if all[i].tcp = append(all[i].tcp, l); len(all[i].tcp) > 1 {
				return all, fmt.Errorf("inherited socket %q: %s has two TCP sockets", f.Name(), id.addr)
			}
			continue
		}
		udp, err := adopt(socket.(*net.UDPConn))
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
	case len(p.tcp) == 0:
		return catalog.Errorf(catalog.Invalid, "for %s only a socket for UDP was passed: DNS needs ListenStream= beside ListenDatagram=", p.addr)
	case len(p.udp) == 0:
		return catalog.Errorf(catalog.Invalid, "for %s only a socket for TCP was passed: DNS needs ListenDatagram= beside ListenStream=", p.addr)
	}
	return nil
}

// openFile returns a copy of a file as either a *net.TCPListener or a *net.UDPConn.
func openFile(f *os.File) (io.Closer, socketID, error) {
	l, err := net.FileListener(f)
	if err == nil {
		if tcp, ok := l.(*net.TCPListener); ok {
			return tcp, identify(tcp, tcp.Addr()), nil
		}
		_ = l.Close()
		return nil, socketID{}, fmt.Errorf("%s is neither TCP nor UDP", l.Addr().Network())
	}
	c, other := net.FilePacketConn(f)
	if other != nil {
		return nil, socketID{}, errors.Join(err, other)
	}
	if udp, ok := c.(*net.UDPConn); ok {
		return udp, identify(udp, udp.LocalAddr()), nil
	}
	_ = c.Close()
	return nil, socketID{}, fmt.Errorf("%s is neither TCP nor UDP", c.LocalAddr().Network())
}

// addrPortOf returns the address of a TCP or UDP socket.
func addrPortOf(a net.Addr) netip.AddrPort {
	at := a.(interface{ AddrPort() netip.AddrPort }).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// adoptManaged takes the inherited sockets that have one of the server's addresses, or are named SocketName. It ignores
// the others with a warning.
func (s *Server) adoptManaged(files []*os.File, addresses []string) error {
	given, err := adoptAll(files)
	if err != nil {
		return err
	}

	for _, p := range given {
		configured := slices.ContainsFunc(addresses, func(a string) bool { return netip.MustParseAddrPort(a) == p.addr })
		if !configured && p.name != SocketName {
			s.log.Warn("ignoring an inherited socket: neither its address nor its name is for DNS",
				"name", p.name, "address", p.addr.String(), "want", SocketName)
			p.close()
			continue
		}

		s.managed = append(s.managed, &p.binding)
		err = cmp.Or(err, p.validate())
	}

	return err
}

// openPlain returns the sockets of an address of Config.Addrs. It uses inherited ones if they have the address.
func (s *Server) openPlain(address string) (*binding, error) {
	addr := netip.MustParseAddrPort(address) // validated
	for _, b := range s.managed {
		if b.addr == addr {
			return b, nil
		}
	}

	if err := s.checkNoRecursorAt(addr); err != nil {
		return nil, err
	}

	inheritsFilter := len(s.opener.previous) > 0
	b, err := s.opener.bind(addr)
	if err != nil {
		return nil, err
	}

	// A socket from before a restart may have been one for containers.
	if inheritsFilter {
		if err := b.controlUDP(admitAll); err != nil {
			b.close()
			return nil, err
		}
	}

	if b.ipv4Err != nil {
		s.log.Warn("DNS answers on IPv6 only: another program has the port on an IPv4 address. List the addresses to use instead of ::",
			"address", address, "error", b.ipv4Err)
	}

	return &b, nil
}

// controlUDP calls set with a descriptor of each UDP socket.
func (b *binding) controlUDP(set func(syscall.RawConn) error) error {
	for _, socket := range b.udp {
		f, err := socket.File()
		if err != nil {
			return err
		}

		raw, err := f.SyscallConn()
		if err == nil {
			err = set(raw)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}

	return nil
}
