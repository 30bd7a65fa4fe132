package dns

import (
	"errors"
	"net/netip"
	"time"
)

var (
	errEvicted = errors.New("too many connections")
	errNoReply = errors.New("there is no reply")
)

// exchange answers one query of a connection that somebody else reads and writes.
func (s *Server) exchange(c *tcpConn, query []byte) ([]byte, error) {
	evicted := !s.conns.begin(c)
	defer func() { s.conns.end(c, time.Now()) }()
	if evicted {
		return nil, errEvicted
	}
	if framed, ok := c.cache.serve(query, nil, c, nil); ok {
		return framed[2:], nil
	}
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	w := &heldReply{client: c.client}
	s.ServeWire(s.ctx, w, query)
	if w.reply == nil {
		return nil, errNoReply
	}
	return pad(w.reply, query), nil
}

// heldReply keeps the reply to one query.
type heldReply struct {
	client netip.Addr
	reply  []byte
}

func (w *heldReply) UDP() bool { return false }

func (w *heldReply) Client() netip.Addr { return w.client }

func (w *heldReply) Write(reply []byte) error {
	w.reply = append([]byte(nil), reply...)
	return nil
}
