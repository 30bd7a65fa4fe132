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
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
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
	cfg     resolve.Config // as passed to New; only Limits are used, which never change
	conns   connTable
	misses  missQueues
	caches  []*tcpCache // shared by the connections of all transports

	handOver chan slowQuery // to a spare goroutine of the slow path
	spare    atomic.Int32   // number of those goroutines

	handshakes chan struct{} // one token per TLS handshake that is using the CPU
	https      *http.Server  // nil if DNS over HTTPS is off
	queue      httpsQueue    // feeds connections to https

	listeners

	ctx       context.Context // ends when Close stops waiting
	cancel    context.CancelFunc
	closing   chan struct{}
	accepting sync.WaitGroup // the goroutines that accept TCP connections
	running   sync.WaitGroup // all other goroutines of the server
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
	// be nil if it never gets an address.
	TLS, HTTPS, QUIC *tls.Config
	// Network is where all addresses but those of QUIC are bound. Nil means the host's network.
	Network sockets.Network
	// Links decide who may ask at Config.ContainerAddrs. Each call of [Server.Listen] lists them, if there are such
	// addresses. It may be nil if there never are.
	Links Links

	// OwnDelay is left out of the time that queries wait in a queue. It may be nil.
	OwnDelay *owndelay.Meter
}

// binding holds the UDP and TCP sockets of one address.
type binding struct {
	addr netip.AddrPort
	udp  []udpSocket    // the kernel spreads clients over them
	tcp  []net.Listener // one per family
	// managed is set if the sockets belong to the service manager.
	managed bool
	// forContainers is set if only this host and its containers get through.
	forContainers bool
	// ipv4Err says why "::" serves only IPv6. It is nil if it serves both families.
	ipv4Err error
	// readers is set once the sockets are served.
	readers *udpReaders
}

func (b *binding) close() {
	for _, c := range b.udp {
		c.close()
	}
	b.closeTCP()
}

func (b *binding) closeTCP() {
	for _, l := range b.tcp {
		_ = l.Close()
	}
}

// New validates the configuration and binds those of its addresses that the host has. [Server.Listen] adds the others.
// The server answers from Start on, and holds the sockets until Close.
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
		misses: newMissQueues(cfg.Limits, deps.OwnDelay), handOver: make(chan slowQuery), closing: make(chan struct{}),
		handshakes: make(chan struct{}, maxHandshakes()),
	}
	s.caches = newTCPCaches(h)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if deps.HTTPS != nil {
		s.https = s.newHTTPServer()
		s.queue = httpsQueue{make(chan net.Conn), s.closing}
	}

	err = s.listenFirst(cfg, deps)
	if err == nil {
		err = checkLoop(cfg, s.ownAddrs())
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("dns: %w", err)
	}

	if _, kernel := deps.Network.(sockets.System); kernel {
		if err := checkFragmentation(); err != nil {
			s.log.Warn("the kernel lacks IP_MTU_DISCOVER, so large DNS replies over UDP may leave in fragments", "error", err)
		}
	}

	return s, nil
}

// Start starts serving.
func (s *Server) Start() {
	s.listenMu.Lock()
	defer s.listenMu.Unlock()
	if s.phase != bound {
		return
	}
	s.phase = serving

	s.Recursors().Start(s.ownAddrs())
	s.serveNew()
	if s.https != nil {
		s.running.Go(func() { _ = s.https.Serve(s.queue) }) // ends when the server closes
	}
}

// Reload replaces the configuration. On error nothing changes. Limits cannot change, and only [Server.Listen] changes
// the sockets.
func (s *Server) Reload(cfg resolve.Config) error {
	if cfg.Limits != s.cfg.Limits {
		return catalog.Errorf(catalog.Invalid, "dns: changing limits needs a restart")
	}
	if err := checkLoop(cfg, s.ownAddrs()); err != nil {
		return err
	}
	return s.Handler.Reload(cfg)
}

// checkLoop returns an error if a recursor is one of this server's own addresses.
func checkLoop(cfg resolve.Config, own []netip.AddrPort) error {
	for _, servers := range cfg.RecursorRules() {
		for _, server := range servers {
			if to, err := netip.ParseAddrPort(server); err == nil && upstream.Reaches(to, own) {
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
		s.listenMu.Lock()
		s.phase = closed
		s.listenMu.Unlock()

		s.stopAccepting()
		close(s.closing)
		for _, b := range s.bindings() {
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
		for _, b := range s.bindings() {
			b.close()
		}
		for _, b := range s.quic.All() {
			b.close()
		}
	})
	s.running.Wait()
	return nil
}

// stopAccepting closes the TCP listeners, and waits for the first query of each new connection. A client retries when a
// connection that it has used is closed, but not when a new one is.
func (s *Server) stopAccepting() {
	for _, b := range s.bindings() {
		b.closeTCP()
	}
	for _, b := range s.secureBindings() {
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
