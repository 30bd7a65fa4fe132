package transport

import "crypto/tls"

// forServer returns a client configuration that resumes only sessions with the server at an address.
//
// crypto/tls keeps one session for each server name. All servers of a datacenter have the same name, and none can read
// the tickets of another. So a connection to the leader would replace the session with the server of the feed.
func forServer(config *tls.Config, addr string) *tls.Config {
	if config.ClientSessionCache == nil {
		return config
	}

	config = config.Clone()
	config.ClientSessionCache = serverSessions{all: config.ClientSessionCache, addr: addr}
	return config
}

// serverSessions is one server's part of a session cache.
type serverSessions struct {
	all  tls.ClientSessionCache
	addr string
}

func (s serverSessions) Get(name string) (*tls.ClientSessionState, bool) {
	return s.all.Get(name + " " + s.addr)
}

func (s serverSessions) Put(name string, session *tls.ClientSessionState) {
	s.all.Put(name+" "+s.addr, session)
}
