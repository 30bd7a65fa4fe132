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

// exchange answers one query for a transport that does its own framing: HTTPS or QUIC.
func (s *Server) exchange(c *clientConn, query []byte) ([]byte, error) {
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
	w := &bufferedReply{client: c.client}
	s.ServeWire(s.ctx, w, query)
	if w.reply == nil {
		return nil, errNoReply
	}
	return Pad(w.reply, query), nil
}

// bufferedReply is a ResponseWriter that stores the reply.
type bufferedReply struct {
	client netip.Addr
	reply  []byte
}

func (w *bufferedReply) UDP() bool { return false }

func (w *bufferedReply) Client() netip.Addr { return w.client }

func (w *bufferedReply) Write(reply []byte) error {
	w.reply = append([]byte(nil), reply...)
	return nil
}
