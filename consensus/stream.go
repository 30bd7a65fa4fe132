package consensus

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Stream is the transport as raft wants it. Its address is the advertised one,
// because raft tells it to the other members as its own. It can be cut, and mended again.
type Stream struct {
	port       Port
	id         string // of this member
	address    advertisedAddr
	locate     func(id string) string               // where a member is now, "" if not known
	onRefused  func(remote net.Addr, reason string) // a connection that was not let in
	handshaker Handshaker
	once       sync.Once
	err        error
	done       chan struct{} // closed by Close

	mu    sync.Mutex
	down  bool
	conns map[*peerConn]string // with the member they were dialed to; "": they came in
}

// Handshaker supplies this server's handshake and checks those of its peers. Its methods are called concurrently.
type Handshaker interface {
	// Supported reports whether a peer tells its history, and expects to be told ours.
	Supported(id string) bool
	Local() Handshake
	// Verify returns the card of this server, and why no messages may be exchanged with a peer.
	Verify(peer Handshake) (own Handshake, conflict *HistoryConflict)
	// CheckLegacyPeer returns why a peer that does not tell its history is refused.
	CheckLegacyPeer() error
}

func newStream(cfg Config, refused func(net.Addr, string), greet Handshaker) *Stream {
	return &Stream{
		handshaker: greet,
		port:       cfg.Transport, id: cfg.ID, address: advertisedAddr(cfg.Address), locate: cfg.Locate, onRefused: refused,
		done: make(chan struct{}), conns: map[*peerConn]string{},
	}
}

// Accept implements net.Listener. If the port was closed first, it blocks until the stream is closed too. Otherwise
// raft would retry and log in a loop.
func (s *Stream) Accept() (net.Conn, error) {
	for {
		c, err := s.port.Accept()
		if errors.Is(err, net.ErrClosed) {
			<-s.done
		}
		if err != nil {
			return nil, err
		}
		if c := (&peerConn{Conn: c, needHello: true}); s.track(c, "") {
			return c, nil
		}
	}
}

// Addr implements net.Listener.
func (s *Stream) Addr() net.Addr { return s.address }

// Close implements net.Listener. It is idempotent.
func (s *Stream) Close() error {
	s.once.Do(func() {
		s.err = s.port.Close()
		if errors.Is(s.err, net.ErrClosed) {
			s.err = nil // the port was closed first
		}
		close(s.done)
		s.Disconnect()
	})
	return s.err
}

// Dial implements raft.StreamLayer for targets made by joinTarget.
func (s *Stream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, addr, err := splitTarget(target)
	if err != nil {
		return nil, err
	}
	c, err := s.connect(id, addr, timeout)
	if err != nil {
		return nil, err
	}
	if !s.handshaker.Supported(id) {
		c.pendingHello = encodeHelloV1(id)
		return c, nil
	}
	own := s.handshaker.Local()
	answer, err := exchangeHello(c, hello{to: id, handshake: &own}, timeout)
	if err == nil {
		if _, conflict := s.handshaker.Verify(answer.Card); conflict != nil {
			err = conflict
		} else if answer.Refused != "" {
			err = fmt.Errorf("the server refuses messages of this one: %s", answer.Refused)
		}
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// ask returns the answer of a peer to a greeting on a connection of its own.
func (s *Stream) ask(id, addr string, g hello, timeout time.Duration) (helloReply, error) {
	c, err := s.connect(id, addr, timeout)
	if err != nil {
		return helloReply{}, err
	}
	defer c.Close()
	return exchangeHello(c, g, timeout)
}

// connect dials the server with the given ID. It prefers the address from Locate, because raft's may be outdated.
func (s *Stream) connect(id, addr string, timeout time.Duration) (*peerConn, error) {
	if s.isDown() {
		return nil, s.downError()
	}
	if at := s.locate(id); at != "" {
		addr = at
	} else if addr == PlaceholderAddress(id) {
		return nil, errUnknownAddress
	}
	raw, err := s.port.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	c := &peerConn{Conn: raw}
	if !s.track(c, id) {
		return nil, s.downError()
	}
	return c, nil
}

// downError returns why the stream makes no connections.
func (s *Stream) downError() error {
	select {
	case <-s.done:
		return net.ErrClosed
	default:
		return errStalled
	}
}

// Disconnect closes all connections and refuses new ones in both directions, until Reconnect.
func (s *Stream) Disconnect() {
	s.mu.Lock()
	s.down = true
	s.mu.Unlock()
	s.closeMatching(func(string) bool { return true })
}

// closePeer closes the connections dialed to a peer, which ends all RPCs to it.
func (s *Stream) closePeer(id string) {
	s.closeMatching(func(to string) bool { return to == id })
}

// closeMatching closes connections by peer ID. Inbound connections have the ID "".
func (s *Stream) closeMatching(which func(to string) bool) {
	s.mu.Lock()
	var chosen []*peerConn
	for c, to := range s.conns {
		if which(to) {
			chosen = append(chosen, c)
		}
	}
	s.mu.Unlock()
	for _, c := range chosen {
		c.Close()
	}
}

// Reconnect allows new connections after Disconnect.
func (s *Stream) Reconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = false
}

func (s *Stream) isDown() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.down
}

// track registers a connection. While the stream is disconnected, it closes the connection and returns false.
func (s *Stream) track(c *peerConn, to string) bool {
	c.stream = s
	s.mu.Lock()
	if !s.down {
		s.conns[c] = to
		s.mu.Unlock()
		return true
	}
	s.mu.Unlock()
	c.Conn.Close()
	return false
}

// advertisedAddr is the host:port that peers connect to.
type advertisedAddr string

// Network implements net.Addr.
func (a advertisedAddr) Network() string { return "tcp" }

func (a advertisedAddr) String() string { return string(a) }
