package raftnet

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// helloTimeout is how long a peer may take to send its hello. Peers connect only when they have something to send.
const helloTimeout = 10 * time.Second

// peerConn is a connection that the Stream tracks until it is closed. An inbound one is checked before raft reads from
// it. Otherwise raft would log whatever a port scanner sends, and wait forever for a silent peer.
type peerConn struct {
	net.Conn
	stream       *Stream
	needHello    bool   // the peer's hello is still unread; used only by the reader
	pendingHello []byte // sent with the first write; used only by the writer
	once         sync.Once
	err          error
}

// Read implements net.Conn. It returns io.EOF for a refused connection, which raft treats as a normal close.
func (c *peerConn) Read(b []byte) (int, error) {
	if !c.needHello || len(b) == 0 {
		return c.Conn.Read(b)
	}
	c.SetDeadline(time.Now().Add(helloTimeout)) // fails only on a closed connection, and then Read fails too
	if err := c.acceptHello(); err != nil {
		return 0, io.EOF
	}
	c.needHello = false
	c.SetDeadline(time.Time{})
	return c.Conn.Read(b)
}

// errQueryAnswered ends a connection that only asked for the handshake.
var errQueryAnswered = errors.New("the question is answered")

// acceptHello reads and answers the hello of an inbound connection. It returns nil if RPCs may follow.
func (c *peerConn) acceptHello() error {
	g, err := readHello(c.Conn)
	switch {
	case errors.Is(err, errNoHello):
		c.stream.cfg.OnRefused(c.RemoteAddr(), err.Error())
		return err
	case err != nil:
		return err
	case g.to != c.stream.cfg.ID:
		err := fmt.Errorf("it is meant for server %q, this is %s", g.to, c.stream.cfg.ID)
		c.stream.cfg.OnRefused(c.RemoteAddr(), err.Error())
		return err
	case g.handshake == nil:
		return c.stream.cfg.Handshaker.CheckLegacyPeer()
	}
	own, conflict := c.stream.cfg.Handshaker.Verify(*g.handshake)
	reply := helloReply{Card: own}
	if conflict != nil {
		reply.Refused = conflict.Error()
	}
	sent, err := appendSized([]byte{helloV2}, reply)
	if err == nil {
		_, err = c.Conn.Write(sent)
	}
	switch {
	case err != nil:
		return err
	case conflict != nil:
		return conflict
	case g.queryOnly:
		return errQueryAnswered
	}
	return nil
}

// exchangeHello sends a version 2 hello on an outbound connection and returns the reply.
func exchangeHello(c net.Conn, g hello, timeout time.Duration) (helloReply, error) {
	c.SetDeadline(time.Now().Add(timeout)) // fails only on a closed connection, and then Write fails too
	defer c.SetDeadline(time.Time{})
	sent, err := g.encode()
	if err != nil {
		return helloReply{}, err
	}
	if _, err := c.Write(sent); err != nil {
		return helloReply{}, err
	}
	var mark [1]byte
	if _, err := io.ReadFull(c, mark[:]); err != nil {
		return helloReply{}, fmt.Errorf("no answer to the greeting: %w", err)
	}
	var reply helloReply
	if err := readSized(c, &reply); err != nil {
		return helloReply{}, fmt.Errorf("answer to the greeting: %w", err)
	}
	return reply, nil
}

// Write implements net.Conn.
func (c *peerConn) Write(b []byte) (int, error) {
	if c.pendingHello == nil {
		return c.Conn.Write(b)
	}
	first := len(c.pendingHello)
	n, err := c.Conn.Write(append(c.pendingHello, b...))
	c.pendingHello = nil
	return max(n-first, 0), err
}

// Close implements net.Conn.
func (c *peerConn) Close() error {
	c.once.Do(func() {
		c.stream.mu.Lock()
		delete(c.stream.conns, c)
		c.stream.mu.Unlock()
		c.err = c.Conn.Close()
	})
	return c.err
}
