package server

// Over HTTP/2 and QUIC, each query has a stream with a goroutine and buffers of its own, which last until the client has
// sent the query and read the reply. The limits for each connection alone would allow 65,536 of them, so clients that
// stall could take more than a gigabyte. Therefore all connections share a smaller number of streams.
const (
	// ownStreams is how many streams a connection can always have, so that a flood silences no other client.
	ownStreams = 2
	// sharedStreamsPerConn times the limit of connections is the number of shared streams. By default, that is more than
	// all the connections of one address can use.
	sharedStreamsPerConn = 4
)

// enterStream counts a new stream of a connection. If there is room for it, the caller must call leaveStream later.
func (s *Server) enterStream(c *clientConn) (hasRoom bool) {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()

	if c.streams >= ownStreams {
		if s.conns.sharedStreams >= sharedStreamsPerConn*c.limits.Conns {
			return false
		}
		s.conns.sharedStreams++
	}
	c.streams++
	return true
}

func (s *Server) leaveStream(c *clientConn) {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()

	c.streams--
	if c.streams >= ownStreams {
		s.conns.sharedStreams--
	}
}
