package server

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"

	"muster/catalog/pkg/sockets"
	"muster/dns/resolve"
)

// Files returns copies of the sockets that the server has bound, for [Deps.Previous] of the next server. While a copy is
// open, queries wait in the socket when no server reads it. The caller closes the files, and must not call their Fd
// method, which makes the sockets block. A file that stays open slows the server down.
func (s *Server) Files() (files []*os.File, err error) {
	s.listenMu.Lock()
	defer s.listenMu.Unlock()

	var all []any
	for _, b := range s.bindings() {
		if b.managed {
			continue
		}
		for _, l := range b.tcp {
			all = append(all, l)
		}
		for _, c := range b.udp {
			all = append(all, c)
		}
	}
	for _, b := range s.secureBindings() {
		all = append(all, b.tcp)
	}
	for _, b := range s.quic.All() {
		all = append(all, b.udp)
	}
	for _, socket := range all {
		f, err := fileOf(socket)
		if err != nil {
			CloseFiles(files)
			return nil, fmt.Errorf("copy a socket of DNS: %w", err)
		}
		files = append(files, f)
	}
	return files, nil
}

func fileOf(socket any) (*os.File, error) {
	if s, ok := socket.(interface{ File() (*os.File, error) }); ok {
		return s.File()
	}
	return nil, errors.ErrUnsupported // a network in memory
}

// CloseFiles closes copies of sockets. Some may be closed already.
func CloseFiles(files []*os.File) {
	for _, f := range files {
		_ = f.Close() // nothing was written to them
	}
}

// socketID says what a socket is bound to.
type socketID struct {
	network string // "tcp" or "udp", followed by "4" or "6" unless the socket has both families
	addr    netip.AddrPort
}

func familyOf(addr netip.AddrPort) string {
	if addr.Addr().Is4() {
		return "4"
	}
	return "6"
}

// encryptedID returns the socket for an address of TLS, HTTPS or QUIC. There, "::" is one socket of both families.
func encryptedID(protocol, address string) socketID {
	addr := netip.MustParseAddrPort(address) // validated
	if addr.Addr() == netip.IPv6Unspecified() {
		return socketID{protocol, addr}
	}
	return socketID{protocol + familyOf(addr), addr}
}

// identify returns the ID of an open socket.
func identify(c syscall.Conn, local net.Addr) socketID {
	addr := addrPortOf(local)
	if addr.Addr() == netip.IPv6Unspecified() && hasBothFamilies(c) {
		return socketID{local.Network(), addr}
	}
	return socketID{local.Network() + familyOf(addr), addr}
}

// address returns the address for net.Listen. Without a host, it means all families that the system has.
func (id socketID) address() string {
	if id.network == "tcp" || id.network == "udp" {
		return ":" + strconv.Itoa(int(id.addr.Port()))
	}
	return id.addr.String()
}

// socketsOf returns the sockets that a configuration needs.
func socketsOf(cfg resolve.Config) map[socketID]bool {
	all := map[socketID]bool{}
	addPlain := func(addr netip.AddrPort) {
		all[socketID{"tcp" + familyOf(addr), addr}] = true
		all[socketID{"udp" + familyOf(addr), addr}] = true
	}
	var open []netip.AddrPort
	for _, a := range cfg.Addrs {
		addr := netip.MustParseAddrPort(a) // validated
		open = append(open, addr)
		addPlain(addr)
		if addr.Addr() == netip.IPv6Unspecified() {
			addPlain(netip.AddrPortFrom(netip.IPv4Unspecified(), addr.Port()))
		}
	}
	for _, a := range notCovered(cfg.ContainerAddrs, open) {
		addPlain(netip.MustParseAddrPort(a))
	}
	for _, a := range cfg.TLSAddrs {
		all[encryptedID("tcp", a)] = true
	}
	for _, a := range cfg.HTTPSAddrs {
		all[encryptedID("tcp", a)] = true
	}
	for _, a := range cfg.QUICAddrs {
		all[encryptedID("udp", a)] = true
	}
	return all
}

// releaseTime is how long the service manager may take to close its copy of a socket.
const releaseTime = time.Second

// opener opens the sockets of a new server. It prefers those of the previous server, in which queries may wait.
type opener struct {
	network  sockets.Network
	previous map[socketID][]io.Closer // of the types that openFile returns
	released map[uint16]time.Time     // when a previous socket was closed, by port
}

// newOpener closes the files that the configuration does not need, and keeps copies of the others.
func newOpener(network sockets.Network, previous []*os.File, cfg resolve.Config, log *slog.Logger) *opener {
	o := &opener{network: network, previous: map[socketID][]io.Closer{}, released: map[uint16]time.Time{}}
	needed := socketsOf(cfg)
	for _, f := range previous {
		socket, id, err := openFile(f)
		switch {
		case err != nil:
			log.Warn("cannot use a socket from before the restart", "error", err)
			_ = f.Close()
		case needed[id]:
			o.previous[id] = append(o.previous[id], socket)
		default:
			_ = socket.Close()
			_ = f.Close()
			o.released[id.addr.Port()] = time.Now()
		}
	}
	return o
}

// take returns a socket of the previous server, or nil.
func (o *opener) take(id socketID) io.Closer {
	left := o.previous[id]
	if len(left) == 0 {
		return nil
	}
	o.previous[id] = left[1:]
	return left[0]
}

// close closes the sockets that nobody has taken.
func (o *opener) close() {
	for _, left := range o.previous {
		for _, socket := range left {
			_ = socket.Close()
		}
	}
	clear(o.previous)
}

func (o *opener) listenTCP(id socketID) (net.Listener, error) {
	if previous := o.take(id); previous != nil {
		return previous.(*net.TCPListener), nil
	}
	return whenReleased(o, id, func() (net.Listener, error) { return o.network.Listen(id.network, id.address()) })
}

func (o *opener) listenQUIC(id socketID) (*net.UDPConn, error) {
	if previous := o.take(id); previous != nil {
		return previous.(*net.UDPConn), nil
	}
	c, err := whenReleased(o, id, func() (net.PacketConn, error) { return net.ListenPacket(id.network, id.address()) })
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}

// whenReleased calls bind, and repeats that while a socket of the previous server may still hold the port.
func whenReleased[T any](o *opener, id socketID, bind func() (T, error)) (T, error) {
	for {
		socket, err := bind()
		if !errors.Is(err, syscall.EADDRINUSE) || time.Since(o.released[id.addr.Port()]) > releaseTime {
			return socket, err
		}
		time.Sleep(5 * time.Millisecond)
	}
}
