package dns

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
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/metrics"
)

// drainTime is how long Close waits for queries that wait for others: recursors, slow readers.
const drainTime = time.Second

// Server carries queries and replies over UDP and TCP, in plain text, over TLS, over HTTPS and over QUIC.
type Server struct {
	*Handler
	log     *slog.Logger
	metrics *metrics.DNS
	cfg     Config // as New got it: Addrs and Limits never change
	binds   []binding
	conns   conns
	slots   chan struct{} // one token per query being decided
	caches  []*tcpCache   // where plain queries over TCP are answered

	secure     []secureBinding // those of Config.TLSAddrs, then those of Config.HTTPSAddrs
	handshakes chan struct{}   // one token per TLS handshake that computes
	https      *http.Server    // nil: off
	queue      httpsQueue      // of its connections
	quic       []quicBinding   // those of Config.QUICAddrs

	ctx     context.Context // ends when Close stops waiting
	cancel  context.CancelFunc
	closing chan struct{}
	running sync.WaitGroup // every goroutine of the server
	start   sync.Once
	close   sync.Once
}

// ServerDeps are the dependencies of a Server and of its handler.
type ServerDeps struct {
	Deps
	// Sockets were opened by the service manager. The server uses those that match its addresses instead of binding,
	// and all that are named SocketName. The caller keeps the files and may close them after New.
	Sockets []*os.File
	// TLS, HTTPS and QUIC configure the listeners of Config.TLSAddrs, Config.HTTPSAddrs and Config.QUICAddrs. Each may
	// be nil if it has no addresses.
	TLS, HTTPS, QUIC *tls.Config
}

// binding is the sockets of one address.
type binding struct {
	addr netip.AddrPort
	udp  []udpSocket // the kernel spreads clients over them
	tcp  *net.TCPListener
	// without4 is why "::" serves IPv6 alone; nil: it serves both families.
	without4 error
}

func (b binding) close() {
	for _, c := range b.udp {
		c.close()
	}
	if b.tcp != nil {
		_ = b.tcp.Close()
	}
}

// New validates the configuration and binds its addresses. The server answers from
// Start on, and holds the sockets until Close.
func New(cfg Config, src Source, deps ServerDeps) (*Server, error) {
	if deps.Logger == nil {
		deps.Logger = slog.New(slog.DiscardHandler)
	}
	h, err := NewHandler(cfg, src, deps.Deps)
	if err != nil {
		return nil, err
	}
	s := &Server{
		Handler: h, log: deps.Logger, metrics: deps.Metrics, cfg: cfg, conns: newConns(cfg.Limits),
		slots: make(chan struct{}, cfg.Limits.InFlight), closing: make(chan struct{}),
		handshakes: make(chan struct{}, handshakesAtOnce()),
	}
	s.caches = newTCPCaches(h, cfg.Limits.Idle)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if err = s.listen(deps.Sockets); err == nil {
		err = s.refuseLoop(cfg)
	}
	if err == nil {
		err = s.listenSecure(deps)
	}
	if err == nil {
		err = s.listenQUIC(deps.QUIC)
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("dns: %w", err)
	}
	return s, nil
}

// Addrs returns the addresses the server is bound to: those of Config.Addrs in their order,
// then those of sockets that were passed.
func (s *Server) Addrs() []netip.AddrPort {
	out := make([]netip.AddrPort, len(s.binds))
	for i, b := range s.binds {
		out[i] = b.addr
	}
	return out
}

// Start begins to answer.
func (s *Server) Start() {
	s.start.Do(func() {
		sockets := 0
		for _, b := range s.binds {
			sockets += len(b.udp)
		}
		for _, b := range s.binds {
			for _, c := range b.udp {
				w := &udpWorker{s: s, cache: s.newCache(true, sockets)}
				s.running.Go(func() { c.serve(w) })
			}
			s.running.Go(func() { s.serveTCP(b.tcp) })
		}
		for _, b := range s.secure {
			s.running.Go(func() { s.serveSecure(b) })
		}
		for _, b := range s.quic {
			s.running.Go(func() { s.serveQUIC(b) })
		}
		if s.https != nil {
			s.running.Go(func() { _ = s.https.Serve(s.queue) }) // ends when the server closes
		}
	})
}

// Reload replaces the configuration, whole or, on error, not at all. Addresses and Limits cannot change.
func (s *Server) Reload(cfg Config) error {
	if !slices.Equal(cfg.Addrs, s.cfg.Addrs) || !slices.Equal(cfg.TLSAddrs, s.cfg.TLSAddrs) || !slices.Equal(cfg.HTTPSAddrs, s.cfg.HTTPSAddrs) ||
		!slices.Equal(cfg.QUICAddrs, s.cfg.QUICAddrs) {
		return catalog.Errorf(catalog.Invalid, "dns: addresses change with a restart only")
	}
	if cfg.Limits != s.cfg.Limits {
		return catalog.Errorf(catalog.Invalid, "dns: limits change with a restart only")
	}
	if err := s.refuseLoop(cfg); err != nil {
		return err
	}
	return s.Handler.Reload(cfg)
}

// refuseLoop refuses recursors that are this server itself.
func (s *Server) refuseLoop(cfg Config) error {
	for _, r := range cfg.Recursors {
		to, err := recursorAddr(r)
		if err != nil {
			continue // Validate tells
		}
		for _, b := range s.binds {
			if pointsAt(net.UDPAddrFromAddrPort(b.addr), to) {
				return catalog.Errorf(catalog.Invalid, "recursor %s is this server itself", r)
			}
		}
	}
	return nil
}

// Close stops reading, lets queries under way finish for a moment, and returns when
// every goroutine of the server has ended. Calling it again waits for the same.
func (s *Server) Close() error {
	s.close.Do(func() {
		close(s.closing)
		for _, b := range s.binds {
			for _, c := range b.udp {
				c.wake() // and keep it for replies still to come
			}
			if b.tcp != nil {
				_ = b.tcp.Close()
			}
		}
		for _, b := range s.secure {
			_ = b.tcp.Close()
		}
		s.closeHTTP()
		s.closeQUIC()
		s.conns.stopReading()
		impatient := time.AfterFunc(drainTime, func() {
			s.cancel()
			s.conns.closeAll()
		})
		s.running.Wait()
		impatient.Stop()
		s.cancel()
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

// failedRead handles the error of a read or accept: false means that the loop ends.
// Other errors (descriptors used up, say) pass, so the loop tries again after a moment.
func (s *Server) failedRead(what string, err error) bool {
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
