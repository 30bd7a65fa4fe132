package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/dns"
	"muster/dns/resolve"
	"muster/dns/upstream"
	"muster/metrics"
)

// drainTime is how long Close waits for queries that are held up by recursors or slow clients.
const drainTime = time.Second

// Server serves DNS over UDP, TCP, TLS, HTTPS and QUIC.
type Server struct {
	*dns.Handler
	log     *slog.Logger
	metrics *metrics.DNS
	cfg     resolve.Config // as passed to New; only the addresses and Limits are used, which never change
	binds   []binding
	conns   connTable
	misses  *missQueue
	caches  []*tcpCache // shared by the connections of all transports

	handOver chan slowQuery // to a spare goroutine of the slow path
	spare    atomic.Int32   // number of those goroutines

	secure     []secureBinding // Config.TLSAddrs, then Config.HTTPSAddrs
	handshakes chan struct{}   // one token per TLS handshake that is using the CPU
	https      *http.Server    // nil if DNS over HTTPS is off
	queue      httpsQueue      // feeds connections to https
	quic       []quicBinding   // Config.QUICAddrs

	ctx       context.Context // ends when Close stops waiting
	cancel    context.CancelFunc
	closing   chan struct{}
	accepting sync.WaitGroup // the goroutines that accept TCP connections
	running   sync.WaitGroup // all other goroutines of the server
	start     sync.Once
	close     sync.Once
}

// Deps are the dependencies of a Server and of its handler.
type Deps struct {
	dns.Deps
	// Sockets were opened by the service manager. The server uses those that match its addresses instead of binding,
	// and all that are named SocketName. The caller keeps the files and may close them after New.
	Sockets []*os.File
	// Previous are the sockets of the server that ran before; see [Server.Files]. The server uses those whose address it
	// still has. It closes the other files, because they may block a new address. The caller closes the rest after New.
	Previous []*os.File
	// TLS, HTTPS and QUIC configure the listeners of Config.TLSAddrs, Config.HTTPSAddrs and Config.QUICAddrs. Each may
	// be nil if it has no addresses.
	TLS, HTTPS, QUIC *tls.Config
	// Network is where all addresses but those of QUIC are bound. Nil means the host's network.
	Network sockets.Network
}

// binding holds the UDP and TCP sockets of one address.
type binding struct {
	addr netip.AddrPort
	udp  []udpSocket    // the kernel spreads clients over them
	tcp  []net.Listener // one per family
	// managed is set if the sockets belong to the service manager.
	managed bool
	// ipv4Err says why "::" serves only IPv6. It is nil if it serves both families.
	ipv4Err error
}

func (b binding) close() {
	for _, c := range b.udp {
		c.close()
	}
	b.closeTCP()
}

func (b binding) closeTCP() {
	for _, l := range b.tcp {
		_ = l.Close()
	}
}

// New validates the configuration and binds its addresses. The server answers from
// Start on, and holds the sockets until Close.
func New(cfg resolve.Config, src resolve.Source, deps Deps) (*Server, error) {
	if deps.Logger == nil {
		deps.Logger = slog.New(slog.DiscardHandler)
	}
	deps.Network = sockets.OrSystem(deps.Network)
	h, err := dns.NewHandler(cfg, src, deps.Deps)
	if err != nil {
		return nil, err
	}
	s := &Server{
		Handler: h, log: deps.Logger, metrics: deps.Metrics, cfg: cfg, conns: newConnTable(cfg.Limits),
		misses: newMissQueue(cfg.Limits), handOver: make(chan slowQuery), closing: make(chan struct{}),
		handshakes: make(chan struct{}, maxHandshakes()),
	}
	s.caches = newTCPCaches(h)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	o := newOpener(deps.Network, deps.Previous, cfg, s.log)
	defer o.close()
	if err = s.listen(o, deps.Sockets); err == nil {
		err = s.checkLoop(cfg)
	}
	if err == nil {
		err = s.listenSecure(o, deps)
	}
	if err == nil {
		err = s.listenQUIC(o, deps.QUIC)
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("dns: %w", err)
	}
	return s, nil
}

// Addrs returns the bound addresses: those of Config.Addrs in order, then those of inherited sockets.
func (s *Server) Addrs() []netip.AddrPort {
	out := make([]netip.AddrPort, len(s.binds))
	for i, b := range s.binds {
		out[i] = b.addr
	}
	return out
}

// Start starts serving.
func (s *Server) Start() {
	s.start.Do(func() {
		s.Recursors().Start(s.Addrs())
		workers := 0
		for _, b := range s.binds {
			workers += len(b.udp)
		}
		for _, b := range s.binds {
			for _, c := range b.udp {
				w := &udpWorker{s: s, cache: newCache(s.Handler, true, workers)}
				s.running.Go(func() { c.serve(w) })
			}
			for _, l := range b.tcp {
				s.accepting.Go(func() { s.serveTCP(l) })
			}
		}
		for _, b := range s.secure {
			s.accepting.Go(func() { s.serveSecure(b) })
		}
		for _, b := range s.quic {
			s.running.Go(func() { s.serveQUIC(b) })
		}
		if s.https != nil {
			s.running.Go(func() { _ = s.https.Serve(s.queue) }) // ends when the server closes
		}
	})
}

// Reload replaces the configuration. On error nothing changes. The addresses and Limits cannot change.
func (s *Server) Reload(cfg resolve.Config) error {
	if !slices.Equal(cfg.Addrs, s.cfg.Addrs) || !slices.Equal(cfg.TLSAddrs, s.cfg.TLSAddrs) || !slices.Equal(cfg.HTTPSAddrs, s.cfg.HTTPSAddrs) ||
		!slices.Equal(cfg.QUICAddrs, s.cfg.QUICAddrs) {
		return catalog.Errorf(catalog.Invalid, "dns: changing addresses needs a restart")
	}
	if cfg.Limits != s.cfg.Limits {
		return catalog.Errorf(catalog.Invalid, "dns: changing limits needs a restart")
	}
	if err := s.checkLoop(cfg); err != nil {
		return err
	}
	return s.Handler.Reload(cfg)
}

// checkLoop returns an error if a recursor is this server itself.
func (s *Server) checkLoop(cfg resolve.Config) error {
	for _, servers := range cfg.RecursorRules() {
		for _, server := range servers {
			if to, err := netip.ParseAddrPort(server); err == nil && upstream.Reaches(to, s.Addrs()) {
				return catalog.Errorf(catalog.Invalid, "recursor %s is this server itself", server)
			}
		}
	}
	return nil
}

// Close stops reading, gives running queries a second to finish, and waits for the server's goroutines. It is
// idempotent.
func (s *Server) Close() error {
	s.close.Do(func() {
		s.stopAccepting()
		close(s.closing)
		for _, b := range s.binds {
			for _, c := range b.udp {
				c.wake() // the socket stays open for pending replies
			}
		}
		s.closeHTTP()
		s.closeQUIC()
		s.conns.stopReading()
		forceClose := time.AfterFunc(drainTime, func() {
			s.cancel()
			s.conns.closeAll()
		})
		s.running.Wait()
		forceClose.Stop()
		s.cancel()
		s.Recursors().Close()
		for _, b := range s.binds {
			b.close()
		}
		for _, b := range s.quic {
			b.close()
		}
	})
	s.running.Wait()
	return nil
}

// stopAccepting closes the TCP listeners, and waits for the first query of each new connection. A client retries when a
// connection that it has used is closed, but not when a new one is.
func (s *Server) stopAccepting() {
	for _, b := range s.binds {
		b.closeTCP()
	}
	for _, b := range s.secure {
		_ = b.tcp.Close()
	}
	s.accepting.Wait()
	for s.conns.expectsQuery(time.Now()) {
		time.Sleep(time.Millisecond)
	}
}

// retryRead handles an error from read or accept, and reports whether the loop should continue. Errors such as EMFILE
// are temporary, so it logs them and pauses briefly.
func (s *Server) retryRead(what string, err error) bool {
	select {
	case <-s.closing:
		return false
	default:
	}
	if errors.Is(err, net.ErrClosed) {
		return false
	}
	s.log.Warn("dns socket failed", "socket", what, "error", err)
	return wait.SleepOrWake(s.ctx, 50*time.Millisecond, s.closing) == nil
}
