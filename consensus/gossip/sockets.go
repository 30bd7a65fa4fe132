package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
)

// Sockets is the Transport of real networks: one UDP socket and one TCP listener
// on the same port. Unlike memberlist's own it ends its connections, also those
// being dialed, when it is shut down, and makes no garbage of 64 KiB per packet.
type Sockets struct {
	log     *slog.Logger
	tcp     *net.TCPListener
	udp     *net.UDPConn
	packets chan *Packet
	streams chan net.Conn

	guide atomic.Pointer[guide] // nil: nothing is known of members

	ctx    context.Context // ends at Shutdown
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu    sync.Mutex
	conns map[*tracked]struct{}
	in    int                   // inbound ones among conns
	links map[netip.Addr]string // zones of link-local addresses
	other *net.UDPConn          // see sender; nil: not needed yet
	left  map[netip.AddrPort]time.Time
}

const (
	maxInbound   = 256     // connections at a time; a member has one open for one exchange
	udpBuffer    = 2 << 20 // asked of the kernel, so that a busy agent loses no packets
	maxPacket    = 65536
	bindAttempts = 20 // until a port is free for TCP and UDP alike
)

// Listen binds both sockets; port 0 is a port that is free for both. Without a logger nothing is logged.
func Listen(bind netip.AddrPort, log *slog.Logger) (*Sockets, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	var err error
	for range bindAttempts {
		var s *Sockets
		if s, err = listen(bind, log); err == nil {
			s.work.Go(s.accept)
			s.work.Go(s.read)
			return s, nil
		}
		if bind.Port() != 0 || !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	return nil, err
}

func listen(bind netip.AddrPort, log *slog.Logger) (*Sockets, error) {
	host := net.IP(bind.Addr().AsSlice())
	if bind.Addr() == netip.IPv6Unspecified() {
		host = nil // all families that the system has
	}
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: host, Port: int(bind.Port()), Zone: bind.Addr().Zone()})
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: host, Port: tcp.Addr().(*net.TCPAddr).Port, Zone: bind.Addr().Zone()})
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", errors.Join(err, tcp.Close()))
	}
	for size := udpBuffer; udp.SetReadBuffer(size) != nil && size > 1<<16; {
		size /= 2
	}
	s := &Sockets{
		log: log, tcp: tcp, udp: udp,
		packets: make(chan *Packet), streams: make(chan net.Conn), conns: map[*tracked]struct{}{}, links: map[netip.Addr]string{}, left: map[netip.AddrPort]time.Time{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Addr is the address that was bound.
func (s *Sockets) Addr() netip.AddrPort {
	a := s.tcp.Addr().(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// FinalAdvertiseAddr implements Transport: what was not given is as bound.
func (s *Sockets) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	bound := s.Addr()
	if port == 0 {
		port = int(bound.Port())
	}
	if ip == "" {
		return bound.Addr().AsSlice(), port, nil
	}
	a, err := netip.ParseAddr(ip)
	if err != nil {
		return nil, 0, fmt.Errorf("advertised address: %w", err)
	}
	return a.Unmap().AsSlice(), port, nil
}

// WriteTo implements Transport.
func (s *Sockets) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	if s.isLeft(to) {
		return time.Now(), nil // lost
	}
	if err = s.send(b, to); NoWay(err) {
		if by := s.relay(); by.IsValid() {
			err = s.send(relayed(b, to), by)
		}
	}
	return time.Now(), err
}

// send sends a packet to an address, or to the further one of the member there if there is no way to the first.
func (s *Sockets) send(b []byte, to netip.AddrPort) error {
	_, err := s.sender(to.Addr()).WriteToUDPAddrPort(b, netip.AddrPortFrom(to.Addr().Unmap(), to.Port()))
	if further := s.furtherOf(to, err); further.IsValid() {
		_, err = s.sender(further.Addr()).WriteToUDPAddrPort(b, further)
	}
	return err
}

// PacketCh implements Transport.
func (s *Sockets) PacketCh() <-chan *Packet { return s.packets }

// StreamCh implements Transport.
func (s *Sockets) StreamCh() <-chan net.Conn { return s.streams }

// DialTimeout implements Transport. Shutdown ends the attempt.
func (s *Sockets) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	at, notIP := netip.ParseAddrPort(addr)
	if notIP == nil && s.isLeft(at) {
		return nil, errLeft
	}
	dialer := net.Dialer{Deadline: time.Now().Add(timeout)}
	c, err := dialer.DialContext(s.ctx, "tcp", s.zoned(addr))
	if notIP == nil {
		if further := s.furtherOf(at, err); further.IsValid() {
			c, err = dialer.DialContext(s.ctx, "tcp", further.String())
		}
	}
	if err != nil {
		return nil, err
	}
	return s.track(c, false)
}

// Shutdown implements Transport: it ends all connections and returns when the
// goroutines of the sockets have ended.
func (s *Sockets) Shutdown() error {
	s.mu.Lock()
	s.cancel()
	err := errors.Join(s.tcp.Close(), s.udp.Close())
	if s.other != nil {
		_ = s.other.Close() // again, maybe
	}
	for c := range s.conns {
		_ = c.Conn.Close() // its user hears of it
	}
	s.mu.Unlock()
	s.work.Wait()
	if errors.Is(err, net.ErrClosed) { // shut down before
		return nil
	}
	return err
}

func (s *Sockets) accept() {
	for {
		c, err := s.tcp.Accept()
		if err != nil {
			if s.ctx.Err() != nil {
				return
			}
			s.log.Error("cannot accept gossip connections", "error", err)
			s.pause()
			continue
		}
		t, err := s.track(c, true)
		if err != nil {
			continue // over the limit: closed
		}
		select {
		case s.streams <- t:
		case <-s.ctx.Done():
			return // Shutdown closed it
		}
	}
}

func (s *Sockets) read() {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := s.udp.ReadFromUDPAddrPort(buf)
		now := time.Now()
		if err != nil {
			if s.ctx.Err() != nil {
				return
			}
			s.log.Error("cannot read gossip packets", "error", err)
			s.pause()
			continue
		}
		if n == 0 || s.pass(buf[:n], from.Addr()) {
			continue
		}
		p := &Packet{Buf: append(make([]byte, 0, n), buf[:n]...), From: net.UDPAddrFromAddrPort(netip.AddrPortFrom(from.Addr().Unmap(), from.Port())), Timestamp: now}
		select {
		case s.packets <- p:
		case <-s.ctx.Done():
			return
		}
	}
}

// pause keeps a socket that fails continuously from using a whole core.
func (s *Sockets) pause() { _ = wait.Sleep(s.ctx, 100*time.Millisecond) }

// tracked is a connection that Shutdown can end.
type tracked struct {
	net.Conn
	of      *Sockets
	inbound bool
}

var errNoPlace = errors.New("gossip: too many connections, or shut down")

// track takes a connection into the books, or closes it.
func (s *Sockets) track(c net.Conn, inbound bool) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil || inbound && s.in >= maxInbound {
		return nil, errors.Join(errNoPlace, c.Close())
	}
	t := &tracked{Conn: c, of: s, inbound: inbound}
	s.conns[t] = struct{}{}
	if inbound {
		s.in++
	}
	return t, nil
}

// Close implements net.Conn.
func (t *tracked) Close() error {
	t.of.mu.Lock()
	if _, open := t.of.conns[t]; open {
		delete(t.of.conns, t)
		if t.inbound {
			t.of.in--
		}
	}
	t.of.mu.Unlock()
	return t.Conn.Close()
}
