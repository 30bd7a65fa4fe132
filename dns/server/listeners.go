package server

import (
	"crypto/tls"
	"net/netip"
	"slices"

	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/sockets"
	"muster/dns/resolve"
)

// listeners are the sockets of a server. The groups may be read without the lock.
type listeners struct {
	managed    []*binding // the service manager's; they never change after New
	plain      sockets.Group[*binding]
	containers sockets.Group[*binding]
	overTLS    sockets.Group[*secureBinding]
	overHTTPS  sockets.Group[*secureBinding]
	quic       sockets.Group[*quicBinding]

	listenMu longlock.Mutex // guards changes of the groups, and the fields below
	phase    phase
	opener   *opener
	wanted   resolve.Config // the last argument of Listen
	links    containerLinks
}

// phase is how far a server is in its life.
type phase int

const (
	binds   phase = iota // New is running
	bound                // queries wait in the sockets
	serving              // from Start on
	closed
)

// listenFirst binds the addresses of a new server.
func (s *Server) listenFirst(cfg resolve.Config, deps Deps) error {
	s.opener = newOpener(deps.Network, deps.Previous, cfg, s.log)
	defer s.opener.close()
	s.links.host = deps.Links

	plain := func(name string, open func(string) (*binding, error)) sockets.Group[*binding] {
		return sockets.Group[*binding]{Protocol: name, Network: deps.Network, Open: open, Close: s.giveUp}
	}
	secure := func(name string, certs *tls.Config, http bool) sockets.Group[*secureBinding] {
		open := func(address string) (*secureBinding, error) { return s.openSecure(address, certs, http) }
		return sockets.Group[*secureBinding]{Protocol: name, Network: deps.Network, Open: open, Close: (*secureBinding).close}
	}
	s.plain = plain("dns", s.openPlain)
	s.containers = plain("dns-containers", s.openForContainers)
	s.overTLS = secure("dns-tls", deps.TLS, false)
	s.overHTTPS = secure("dns-https", deps.HTTPS, true)
	s.quic = sockets.Group[*quicBinding]{
		Protocol: "dns-quic",
		Open:     func(address string) (*quicBinding, error) { return s.openQUIC(address, deps.QUIC) },
		Close:    (*quicBinding).close,
	}

	if err := s.adoptManaged(deps.Sockets, cfg.Addrs); err != nil {
		return err
	}

	// The host must not lose its DNS because containers cannot have theirs. Listen reports that error later.
	statuses := slices.DeleteFunc(s.Listen(cfg), func(st sockets.Status) bool { return st.Protocol == s.containers.Protocol })
	s.phase = bound
	return sockets.StartError(statuses)
}

// Listen makes the addresses of cfg the server's, and binds those that it could not bind before. It returns the status
// of each address. Before it gives up an address, it waits for the queries that have arrived there over UDP.
func (s *Server) Listen(cfg resolve.Config) []sockets.Status {
	s.listenMu.Lock()
	defer s.listenMu.Unlock()
	if s.phase == closed {
		return nil
	}
	s.wanted = cfg

	all := s.plain.Set(cfg.Addrs)
	all = append(all, s.listenForContainers(cfg.ContainerAddrs)...)
	all = append(all, s.overTLS.Set(cfg.TLSAddrs)...)
	all = append(all, s.overHTTPS.Set(cfg.HTTPSAddrs)...)
	all = append(all, s.quic.Set(cfg.QUICAddrs)...)

	if s.phase == serving {
		s.Recursors().SetOwn(s.ownAddrs())
		s.serveNew()
	}

	return all
}

// checkNoRecursorAt refuses an address that comes late and is also a recursor's. New checks the others once they are
// bound, when their ports are known.
func (s *Server) checkNoRecursorAt(addr netip.AddrPort) error {
	if s.phase == binds {
		return nil
	}

	return checkLoop(s.wanted, []netip.AddrPort{addr})
}

// serveNew serves the sockets that are not served yet. The caller holds listenMu.
func (s *Server) serveNew() {
	bindings := s.bindings()
	workers := 0
	for _, b := range bindings {
		workers += len(b.udp)
	}

	for _, b := range bindings {
		if b.readers == nil {
			s.servePlain(b, workers)
		}
	}

	for _, b := range s.secureBindings() {
		if !b.served {
			b.served = true
			s.accepting.Go(func() { s.serveSecure(b) })
		}
	}

	for _, b := range s.quic.All() {
		if !b.served {
			b.served = true
			s.running.Go(func() { s.serveQUIC(b) })
		}
	}
}

// servePlain starts the goroutines of one address. workers is the number of the server's UDP sockets.
func (s *Server) servePlain(b *binding, workers int) {
	b.readers = &udpReaders{}
	for _, c := range b.udp {
		w := &udpWorker{s: s, cache: newCache(s.Handler, true, workers), readers: b.readers}
		w.cache.ForContainers = b.forContainers
		w.readers.busy.Add(1)
		s.running.Go(func() {
			defer w.readers.busy.Done()
			c.serve(w)
		})
	}

	for _, l := range b.tcp {
		s.accepting.Go(func() { s.serveTCP(l) })
	}
}

// giveUp closes the sockets of an address, unless they are the service manager's. TCP connections stay.
func (s *Server) giveUp(b *binding) {
	if b.managed {
		return
	}

	if b.readers != nil {
		b.readers.stopped.Store(true)
		for _, c := range b.udp {
			c.wake()
		}
		b.readers.busy.Wait()
	}

	b.close()
}

// open returns the sockets of unencrypted DNS that anybody may ask: those of Config.Addrs, then other inherited ones.
func (s *Server) open() []*binding {
	all := s.plain.All()
	for _, b := range s.managed {
		if !slices.Contains(all, b) {
			all = append(all, b)
		}
	}

	return all
}

// bindings returns all sockets of unencrypted DNS.
func (s *Server) bindings() []*binding { return append(s.open(), s.containers.All()...) }

func (s *Server) secureBindings() []*secureBinding {
	return append(s.overTLS.All(), s.overHTTPS.All()...)
}

// Addrs returns the bound addresses: those of Config.Addrs in order, then those of inherited sockets.
func (s *Server) Addrs() []netip.AddrPort { return addrsOf(s.open()) }

// ContainerAddrs returns the bound addresses of Config.ContainerAddrs.
func (s *Server) ContainerAddrs() []netip.AddrPort { return addrsOf(s.containers.All()) }

// ownAddrs returns the addresses to which the server must not forward.
func (s *Server) ownAddrs() []netip.AddrPort { return addrsOf(s.bindings()) }

func addrsOf(bindings []*binding) []netip.AddrPort {
	out := make([]netip.AddrPort, len(bindings))
	for i, b := range bindings {
		out[i] = b.addr
	}

	return out
}
