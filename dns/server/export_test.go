package server

import "muster/dns"

// ReadSingly makes a server that is not started yet read one packet at a time.
func ReadSingly(s *Server) error {
	for _, b := range s.bindings() {
		for k, c := range b.udp {
			if _, single := c.(singleSocket); single {
				continue
			}

			c.close()
			network := "udp4"
			if b.addr.Addr().Is6() {
				network = "udp6"
			}
			single, err := listenSingle(network, b.addr)
			if err != nil {
				return err
			}
			b.udp[k] = single
		}
	}
	return nil
}

// Take serves a connection as if it had been accepted.
func (s *Server) Take(conn stream) { s.serveStreamConn(conn) }

// FillQueue takes all slots of the slow path for good.
func (s *Server) FillQueue() {
	for lane := range dns.Lanes {
		s.FillLane(lane)
	}
}

// FillLane takes all slots of one lane for good.
func (s *Server) FillLane(lane dns.Lane) {
	for range cap(s.misses[lane].slots) {
		s.misses.enter(dns.Miss{Lane: lane})
	}
}

// OpenStreams returns how many streams of HTTP/2 and QUIC are counted.
func OpenStreams(s *Server) (n int) {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()

	for e := s.conns.order.Front(); e != nil; e = e.Next() {
		n += e.Value.(*clientConn).streams
	}
	return n
}
