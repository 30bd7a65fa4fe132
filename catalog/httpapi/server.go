package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/httpapi/internal/endpoint"
	"muster/metrics"
)

const (
	// headerTimeout bounds the arrival of a request's header.
	headerTimeout = 5 * time.Second
	// idleTimeout is how long a connection may wait for its next request.
	idleTimeout = 2 * time.Minute
	// drainTimeout is how long Close lets requests finish before it cuts them.
	drainTimeout = 5 * time.Second
	// maxHeaderBytes is what net/http is told; it allows itself 4 KiB more, which makes 16 KiB.
	maxHeaderBytes = 12 << 10
	// DefaultMaxConnsPerClient is http_max_conns_per_client when nobody sets it.
	DefaultMaxConnsPerClient = 200
)

// Config says where and to whom the API is served.
type Config struct {
	// Addresses to listen on: "host:port" (port 0 picks one) or "unix:///path".
	// TLSAddresses are those that speak TLS, and need TLS. With none of either the
	// API serves only what other agents pass on; see Passed.
	Addresses, TLSAddresses []string
	// SocketFile is for those of them that are unix sockets.
	SocketFile SocketFile
	// ControlSocket is the path of a unix socket for the service manager and health checks on this
	// machine. It serves controlPaths alone, and is open to the agent's user and root. Empty: none.
	ControlSocket string
	// TLS has the certificates, or finds them anew for each connection. It should
	// offer "h2" and "http/1.1", also in what its GetConfigForClient returns.
	TLS *tls.Config
	// Datacenter is this agent's own; requests with another ?dc= are passed on.
	Datacenter string
	// Node is this agent's node name, which ?near=_agent means.
	Node string
	// AllowedHosts are names that may stand in the Host header beside IP addresses and names that
	// only exist in private networks. One that begins with a dot permits all names under it.
	AllowedHosts []string
	// BlockedPaths are beginnings of paths, compared with the decoded path, that are not served: 403.
	BlockedPaths []string
	// WritesFrom are the networks from which requests other than GET and HEAD are served, of others
	// they get 403. Empty: from anywhere. Unix sockets are open to whoever may use them.
	WritesFrom []netip.Prefix
	// ConsulVersion is told as the version of all agents, for clients that will not speak with
	// what they take for an old Consul. Empty: each agent's own is.
	ConsulVersion string
	// TranslateWAN shows nodes and instances of other datacenters by the addresses that they have for those outside.
	TranslateWAN bool
	// ResponseHeaders stand in every answer that does not set them itself.
	ResponseHeaders map[string]string
	// MaxConnsPerClient bounds the connections of one source address. 0 means
	// DefaultMaxConnsPerClient, a negative number no bound. Unix sockets have none.
	MaxConnsPerClient int
	// HoldTimeout bounds how long a request waits for a leader and a quorum
	// (rpc_hold_timeout). 0: DefaultHoldTimeout.
	HoldTimeout time.Duration
	// EnableDebug serves the process's profiles to its own machine.
	EnableDebug bool
}

// Server serves the API on all its addresses.
type Server struct {
	cfg        Config
	metrics    *metrics.HTTP
	log        *slog.Logger
	routes     []endpoint.Route
	router     *endpoint.Router
	dispatcher *endpoint.Dispatcher
	hosts      atomic.Pointer[hostList]
	access     access
	plain      []net.Listener
	secure     []net.Listener // still without TLS
	http       *http.Server
	csrf       *http.CrossOriginProtection

	closing  chan struct{} // closed when blocking queries and streams must end
	stopOnce sync.Once
	stopErr  error
	serving  sync.WaitGroup // Serve calls
	conns    sync.WaitGroup // connections
}

// New checks the configuration and binds every address, or none.
func New(cfg Config, deps Deps) (*Server, error) {
	if len(cfg.TLSAddresses) > 0 && cfg.TLS == nil {
		return nil, errors.New("https: there is no certificate")
	}
	if cfg.MaxConnsPerClient == 0 {
		cfg.MaxConnsPerClient = DefaultMaxConnsPerClient
	}
	s := &Server{
		cfg: cfg, metrics: deps.Metrics, log: deps.Logger,
		access:  access{blocked: cfg.BlockedPaths, writers: cfg.WritesFrom},
		csrf:    http.NewCrossOriginProtection(),
		closing: make(chan struct{}),
	}
	s.AllowHosts(cfg.AllowedHosts)
	s.dispatcher = newDispatcher(cfg, deps, s.closing)
	s.routes = routes(cfg, deps, s.closing)
	s.router = endpoint.NewRouter(s.routes)
	for _, rt := range s.routes {
		s.metrics.Route(rt.Template)
	}
	s.metrics.Route(unmatched)
	s.http = s.newHTTPServer()
	limit := newConnLimit(cfg.MaxConnsPerClient)
	var err error
	if s.plain, err = listenAll(cfg.Addresses, cfg.SocketFile, limit); err != nil {
		return nil, fmt.Errorf("http: %w", err)
	}
	if s.secure, err = listenAll(cfg.TLSAddresses, cfg.SocketFile, limit); err != nil {
		return nil, errors.Join(fmt.Errorf("https: %w", err), closeAll(s.plain))
	}
	s.listenControl()
	return s, nil
}

func (s *Server) newHTTPServer() *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler:           s,
		Protocols:         protocols,
		TLSConfig:         s.cfg.TLS.Clone(), // net/http writes to it
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				s.conns.Add(1)
			case http.StateClosed:
				s.conns.Done()
			}
		},
	}
}

// Addrs returns the bound addresses in the order of Config.Addresses.
func (s *Server) Addrs() []net.Addr { return addrs(s.plain)[:len(s.cfg.Addresses)] }

// TLSAddrs returns the bound addresses in the order of Config.TLSAddresses.
func (s *Server) TLSAddrs() []net.Addr { return addrs(s.secure) }

// Start begins to serve. It must be called at most once.
func (s *Server) Start() {
	for _, ln := range s.plain {
		s.serveOn(ln, func() error { return s.http.Serve(ln) })
	}
	for _, ln := range s.secure {
		s.serveOn(ln, func() error { return s.http.ServeTLS(ln, "", "") })
	}
}

func (s *Server) serveOn(ln net.Listener, serve func() error) {
	s.serving.Go(func() {
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("http listener failed", "address", ln.Addr().String(), "error", err)
		}
	})
}

// Close stops to listen, answers blocking queries with what they have, lets other
// requests finish for a few seconds, and returns when all connections have ended.
// It is safe to call more than once, also without Start.
func (s *Server) Close() error {
	s.stopOnce.Do(func() {
		close(s.closing)
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		err := s.http.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			err = s.http.Close()
		}
		s.stopErr = errors.Join(err, closeAll(s.plain), closeAll(s.secure)) // those that Serve has not closed
		s.serving.Wait()
		s.conns.Wait()
	})
	return s.stopErr
}
