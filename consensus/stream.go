package consensus

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// stream is the transport as raft wants it. Its address is the advertised one,
// because raft tells it to the other members as its own. It can be cut, and mended again.
type stream struct {
	transport Transport
	id        string // of this member
	address   advertised
	locate    func(id string) string               // where a member is now, "" if not known
	refused   func(remote net.Addr, reason string) // a connection that was not let in
	greet     greeter
	once      sync.Once
	err       error
	done      chan struct{} // closed by Close

	mu    sync.Mutex
	down  bool
	conns map[*peerConn]string // with the member they were dialed to; "": they came in
}

// greeter knows about the histories of this server and its peers. The replica implements it.
type greeter interface {
	// speaks reports whether a peer tells its history, and expects to be told ours.
	speaks(id string) bool
	card() card
	// judge returns the card of this server, and why no messages may be exchanged with a peer.
	judge(peer card) (own card, apart *Separation)
	// old returns why a peer that does not tell its history is refused.
	old() error
}

func newStream(cfg Config, refused func(net.Addr, string), greet greeter) *stream {
	return &stream{
		greet:     greet,
		transport: cfg.Transport, id: cfg.ID, address: advertised(cfg.Address), locate: cfg.Locate, refused: refused,
		done: make(chan struct{}), conns: map[*peerConn]string{},
	}
}

// Accept implements net.Listener. When the server port was closed before the
// replica it waits for the replica: raft would try, and log, again and again.
func (s *stream) Accept() (net.Conn, error) {
	for {
		c, err := s.transport.Accept()
		if errors.Is(err, net.ErrClosed) {
			<-s.done
		}
		if err != nil {
			return nil, err
		}
		if c := (&peerConn{Conn: c, silent: true}); s.adopt(c, "") {
			return c, nil
		}
	}
}

// Addr implements net.Listener.
func (s *stream) Addr() net.Addr { return s.address }

// Close implements net.Listener. Raft and the replica both call it.
func (s *stream) Close() error {
	s.once.Do(func() {
		s.err = s.transport.Close()
		if errors.Is(s.err, net.ErrClosed) {
			s.err = nil // the server port was closed first
		}
		close(s.done)
		s.cut()
	})
	return s.err
}

// Dial implements raft.StreamLayer, for targets that [meant] made. The member is looked for
// where it is now; the address raft has of it may be older.
func (s *stream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, addr, err := whom(target)
	if err != nil {
		return nil, err
	}
	c, err := s.reach(id, addr, timeout)
	if err != nil {
		return nil, err
	}
	if !s.greet.speaks(id) {
		c.hello = hello(id)
		return c, nil
	}
	own := s.greet.card()
	answer, err := present(c, greeting{to: id, card: &own}, timeout)
	if err == nil {
		if _, apart := s.greet.judge(answer.Card); apart != nil {
			err = apart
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
func (s *stream) ask(id, addr string, g greeting, timeout time.Duration) (reply, error) {
	c, err := s.reach(id, addr, timeout)
	if err != nil {
		return reply{}, err
	}
	defer c.Close()
	return present(c, g, timeout)
}

// reach connects to the server with an id.
func (s *stream) reach(id, addr string, timeout time.Duration) (*peerConn, error) {
	if s.isDown() {
		return nil, s.refusal()
	}
	if at := s.locate(id); at != "" {
		addr = at
	} else if addr == Nowhere(id) {
		return nil, errNowhere
	}
	raw, err := s.transport.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	c := &peerConn{Conn: raw}
	if !s.adopt(c, id) {
		return nil, s.refusal()
	}
	return c, nil
}

// refusal says why the stream is cut.
func (s *stream) refusal() error {
	select {
	case <-s.done:
		return net.ErrClosed
	default:
		return errStalled
	}
}

// cut closes all connections and refuses new ones, in both directions.
func (s *stream) cut() {
	s.mu.Lock()
	s.down = true
	s.mu.Unlock()
	s.close(func(string) bool { return true })
}

// hangUp closes the connections that were dialed to a member, and so ends every call to it. "" closes the incoming ones.
func (s *stream) hangUp(id string) {
	s.close(func(to string) bool { return to == id })
}

// close closes the connections to some members; what came in is to "".
func (s *stream) close(which func(to string) bool) {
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

// mend undoes cut, but for the connections that are lost.
func (s *stream) mend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = false
}

func (s *stream) isDown() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.down
}

// adopt takes responsibility for a connection that came in, or was dialed to a member, or closes it while the stream is cut.
func (s *stream) adopt(c *peerConn, to string) bool {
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

// advertised is a host:port that others connect to.
type advertised string

// Network implements net.Addr.
func (a advertised) Network() string { return "tcp" }

func (a advertised) String() string { return string(a) }
