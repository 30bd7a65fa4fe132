package gossip

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// labeller is a Transport that puts a label before each packet and stream. memberlist tells it the name of the addressee.
//
// The labels use the header of memberlist's own, but memberlist never sees them, because the inspector removes them.
type labeller struct {
	Transport
	members *memberTable
}

var _ memberlist.NodeAwareTransport = labeller{}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (l labeller) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	b, err := memberlist.AddLabelHeaderToPacket(b, string(l.labelFor(to.Name)))
	if err != nil {
		return time.Time{}, err
	}
	return l.WriteTo(b, to.Addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (l labeller) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	addressee := l.labelFor(to.Name) // first, because the member may be forgotten during the dial

	conn, err := l.DialTimeout(to.Addr, timeout)
	if err != nil || addressee == "" {
		return conn, err
	}
	if err := memberlist.AddLabelHeaderToStream(conn, string(addressee)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &outgoingConn{Conn: conn}, nil
}

func (l labeller) labelFor(name string) label {
	if given, isLabel := labelIn(name); isLabel {
		return given
	}
	return l.members.labelFor(name)
}

// outgoingConn is a stream with a label. An agent that refuses the label just hangs up, so the error has to explain that.
type outgoingConn struct {
	net.Conn
	answered bool
}

// Read implements net.Conn.
func (c *outgoingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.answered = c.answered || n > 0

	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	if hungUp && !c.answered {
		return 0, fmt.Errorf("the agent there has hung up, so it may belong to another cluster: %w", err)
	}
	return n, err
}

// incomingConn is an incoming stream whose first read removes the label. If that is not accepted, the stream seems empty.
// memberlist reads a stream in one goroutine.
type incomingConn struct {
	net.Conn
	accepts func(l label, from net.Addr) bool

	rest io.Reader // nil before the first read
	err  error     // why the stream is not read
}

// Read implements net.Conn.
func (c *incomingConn) Read(b []byte) (int, error) {
	if c.rest == nil && c.err == nil {
		c.rest, c.err = c.open()
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.rest.Read(b)
}

// open reads the label, and returns what follows it.
func (c *incomingConn) open() (io.Reader, error) {
	rest, text, err := memberlist.RemoveLabelHeaderFromStream(c.Conn)
	if err != nil {
		return nil, err
	}
	if !c.accepts(label(text), c.RemoteAddr()) {
		return nil, io.EOF // memberlist would warn of any other error
	}
	return rest, nil
}
