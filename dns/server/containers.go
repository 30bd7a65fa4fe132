package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"syscall"

	"muster/catalog/pkg/sockets"
	"muster/dns"
)

// Links shows the host's network interfaces, by their indexes. Its methods are safe for concurrent use.
type Links interface {
	// OfContainers returns the interfaces on which only this host and its containers can send.
	OfContainers() ([]int, error)
	// KeptOut returns an error if containers that ask at an address are on none of those interfaces.
	KeptOut(netip.Addr) error
	// Towards returns the interface by which the host sends to an address.
	Towards(netip.Addr) (int, error)
}

// containerLinks are the interfaces from which Config.ContainerAddrs take queries.
//
// To listen on the address of a bridge keeps nobody out. Linux accepts packets for any of its addresses on any
// interface, so a neighbour with a route to 172.17.0.1 could read the catalog and use the recursors. A list of source
// networks would not do: a source can be forged, and a LAN may use the same range as Docker. SO_BINDTODEVICE allows one
// interface, but each network of Docker has its own bridge.
//
// So a UDP socket has a filter in the kernel, which drops the packets of all other interfaces. That costs the server
// nothing for each query. Newer kernels allow such a filter on TCP only with CAP_NET_ADMIN; see containerListener.
type containerLinks struct {
	host    Links
	indexes atomic.Pointer[[]int]
	err     error // why the filters are not up to date
}

func (l *containerLinks) admitted() []int {
	if indexes := l.indexes.Load(); indexes != nil {
		return *indexes
	}

	return nil
}

// setFilter sets the filter of a UDP socket.
func (l *containerLinks) setFilter(socket syscall.RawConn) error {
	return admitOnly(socket, l.admitted())
}

// fault returns why containers get no answer at an address that is bound, or nil. The kernel drops their packets
// unseen, so nothing else would tell.
func (l *containerLinks) fault(address string) error {
	if l.err != nil {
		return l.err
	}

	return l.host.KeptOut(netip.MustParseAddrPort(address).Addr()) // validated
}

// listenForContainers updates the filters, and then the addresses. The caller holds listenMu.
func (s *Server) listenForContainers(addresses []string) []sockets.Status {
	// An address that is open to all needs no second socket, and the kernel would refuse one.
	addresses = notCovered(addresses, s.Addrs())
	if len(addresses) > 0 {
		s.links.err = s.updateFilters()
	}

	all := s.containers.Set(addresses)
	for i := range all {
		if all[i].Err == nil {
			all[i].Err = s.links.fault(all[i].Address)
		}
	}

	return all
}

// notCovered returns the addresses whose packets none of the open sockets gets.
func notCovered(addresses []string, open []netip.AddrPort) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		at := netip.MustParseAddrPort(address) // validated
		return slices.ContainsFunc(open, func(socket netip.AddrPort) bool { return receives(socket, at) })
	})
}

func receives(socket, at netip.AddrPort) bool {
	if !socket.Addr().IsUnspecified() {
		return socket == at
	}

	sameFamily := socket.Addr().Is6() || at.Addr().Is4() // "::" has both
	return sameFamily && socket.Port() == at.Port()
}

// updateFilters lets the open sockets admit the interfaces that the host has now.
func (s *Server) updateFilters() error {
	if s.links.host == nil {
		return errors.New("the interfaces of containers are not known")
	}

	indexes, err := s.links.host.OfContainers()
	if err != nil {
		return fmt.Errorf("find the bridges of containers: %w", err)
	}
	if s.links.err == nil && slices.Equal(indexes, s.links.admitted()) {
		return nil
	}
	s.links.indexes.Store(&indexes)

	for _, b := range s.containers.All() {
		err = errors.Join(err, b.controlUDP(s.links.setFilter))
	}

	return err
}

// openForContainers binds an address of Config.ContainerAddrs.
func (s *Server) openForContainers(address string) (*binding, error) {
	addr := netip.MustParseAddrPort(address) // validated
	if s.links.err != nil {
		return nil, s.links.err
	}
	if err := checkLoop(s.wanted, []netip.AddrPort{addr}); err != nil {
		return nil, err
	}

	l, err := s.opener.listenTCP(socketID{"tcp" + familyOf(addr), addr})
	if err != nil {
		return nil, err
	}

	addr = netip.AddrPortFrom(addr.Addr(), addrPortOf(l.Addr()).Port())
	b := &binding{addr: addr, tcp: []net.Listener{containerListener{l, s}}, forContainers: true}
	if err := s.bindFiltered(b); err != nil {
		b.close()
		return nil, err
	}

	return b, nil
}

// bindFiltered gives b the UDP sockets of the previous server, or else a new one. That gets its filter before it is
// bound, so that no packet slips in.
//
// It shares its address like an open socket. The next server may have the address in Config.Addrs, and then binds more
// sockets beside this one.
func (s *Server) bindFiltered(b *binding) error {
	id := socketID{"udp" + familyOf(b.addr), b.addr}
	filtered := net.ListenConfig{Control: func(network, address string, socket syscall.RawConn) error {
		return errors.Join(shareAddress(network, address, socket), s.links.setFilter(socket))
	}}

	for len(b.udp) == 0 || len(s.opener.previous[id]) > 0 { // each previous socket may hold queries
		c, reused := s.opener.take(id).(net.PacketConn)
		if !reused {
			var err error
			c, err = filtered.ListenPacket(context.Background(), id.network, id.address())
			if err != nil {
				return err
			}
		}

		socket, err := adopt(c.(*net.UDPConn))
		if err != nil {
			return err
		}
		b.udp = append(b.udp, socket)
	}

	return b.controlUDP(s.links.setFilter) // for the previous sockets
}

// containerListener closes connections from the network before it reads them, and before they count against a limit.
//
// It goes by the route back to the client. The client has completed the handshake, so it is where that route leads.
type containerListener struct {
	net.Listener
	s *Server
}

// Accept implements net.Listener.
func (l containerListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		client := addrOf(conn.RemoteAddr())
		link, err := l.s.links.host.Towards(client)
		if err == nil && slices.Contains(l.s.links.admitted(), link) {
			return containerConn{conn.(stream)}, nil
		}

		l.s.log.Debug("closed a connection to an address for containers", "client", client, "link", link, "error", err)
		_ = conn.Close()
	}
}

// File returns a copy of the socket.
func (l containerListener) File() (*os.File, error) { return fileOf(l.Listener) }

// containerConn marks a connection that a containerListener has admitted.
type containerConn struct{ stream }

// ForContainers implements dns.ContainerWriter for the replies on a connection.
func (c *clientConn) ForContainers() bool {
	_, admitted := c.stream.(containerConn)
	return admitted
}

// containerReply marks the reply to a packet that a filter has admitted.
type containerReply struct{ dns.ResponseWriter }

// ForContainers implements dns.ContainerWriter.
func (containerReply) ForContainers() bool { return true }
