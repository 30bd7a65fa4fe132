package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/throttle"
	"muster/metrics"
)

const (
	// headerTimeout limits the time to receive a request's headers.
	headerTimeout = 5 * time.Second
	// idleTimeout is how long a connection may wait for its next request.
	idleTimeout = 2 * time.Minute
	// drainTimeout is how long Close lets requests finish before it closes their connections.
	drainTimeout = 5 * time.Second
	// maxHeaderBytes plus the 4 KiB that net/http adds makes a limit of 16 KiB.
	maxHeaderBytes = 12 << 10
	// DefaultMaxConnsPerClient is the default of http_max_conns_per_client.
	DefaultMaxConnsPerClient = 200
)

// Config says where the API listens and whom it serves.
type Config struct {
	// Addresses and TLSAddresses are "host:port" (port 0 picks one) or "unix:///path". TLSAddresses requires TLS.
	// Without any address, the API serves only the requests that other agents forward.
	Addresses, TLSAddresses []string
	// Network is where TCP addresses are bound. Nil means the host's network.
	Network sockets.Network
	// SocketFile applies to the addresses that are unix sockets.
	SocketFile SocketFile
	// ControlSocket is the path of a unix socket for the service manager and local health checks. It serves only
	// reload, liveness and readiness, and only the agent's user and root can open it. Empty: none.
	ControlSocket string
	// TLS holds the certificates, or looks them up for each connection. It should offer "h2" and "http/1.1", and so
	// should the result of its GetConfigForClient.
	TLS *tls.Config
	// Datacenter is this agent's datacenter. Requests with another ?dc are forwarded.
	Datacenter string
	// Node is this agent's node name.
	Node string
	// AllowedHosts are the names that the Host header may contain, in addition to IP addresses and private names. An
	// entry that starts with a dot allows all names under it.
	AllowedHosts []string
	// BlockedPaths are prefixes of decoded paths that get 403.
	BlockedPaths []string
	// WritesFrom are the networks that may send methods other than GET and HEAD. Others get 403. Empty: all may. Unix
	// sockets are not restricted.
	WritesFrom []netip.Prefix
	// ConsulVersion is reported as the version of all agents, for clients that refuse to talk to an old Consul. Empty:
	// each agent's own version is reported.
	ConsulVersion string
	// TranslateWAN shows nodes and instances of other datacenters with their WAN addresses.
	TranslateWAN bool
	// ResponseHeaders are added to every response that does not set them itself.
	ResponseHeaders map[string]string
	// MaxConnsPerClient limits the connections from one source address. 0 means DefaultMaxConnsPerClient, and a
	// negative number means no limit. Unix sockets are not limited. Heartbeats have some more room; see connLimit.
	MaxConnsPerClient int
	// HoldTimeout limits how long a request waits for a leader and a quorum (rpc_hold_timeout). 0: DefaultHoldTimeout.
	HoldTimeout time.Duration
	// EnableDebug serves the process's profiles to local clients.
	EnableDebug bool
}

// Server serves the API on all its addresses.
type Server struct {
	cfg          Config
	metrics      *metrics.HTTP
	log          *slog.Logger
	routes       []endpoint.Route
	router       *endpoint.Router
	dispatcher   *endpoint.Dispatcher
	hosts        atomic.Pointer[hostList]
	refusedHosts throttle.Log
	access       access
	limit        *connLimit
	http         *http.Server
	csrf         *http.CrossOriginProtection

	listenMu sync.Mutex // guards changes of the listeners, and closed
	plain    *listeners
	secure   *listeners     // not yet wrapped in TLS
	control  []net.Listener // the control socket, if there is one
	closed   bool

	endWaits context.CancelFunc // ends blocking queries and streams
	stopOnce sync.Once
	stopErr  error
	serving  sync.WaitGroup // running Serve calls
	conns    sync.WaitGroup // open connections
}

// New validates the configuration and binds the addresses that the host has, or none. [Server.Listen] adds the others.
func New(cfg Config, deps Deps) (*Server, error) {
	if len(cfg.TLSAddresses) > 0 && cfg.TLS == nil {
		return nil, errors.New("https: there is no certificate")
	}
	if cfg.MaxConnsPerClient == 0 {
		cfg.MaxConnsPerClient = DefaultMaxConnsPerClient
	}
	closing, endWaits := context.WithCancel(context.Background())
	s := &Server{
		cfg: cfg, metrics: deps.Metrics, log: deps.Logger,
		access:   access{blocked: cfg.BlockedPaths, writers: cfg.WritesFrom},
		csrf:     http.NewCrossOriginProtection(),
		endWaits: endWaits,

		refusedHosts: throttle.Log{Interval: time.Minute},
	}
	s.AllowHosts(cfg.AllowedHosts)
	s.dispatcher = newDispatcher(cfg, deps, closing)
	s.routes = routes(cfg, deps, closing.Done())
	s.router = endpoint.NewRouter(s.routes)
	for _, rt := range s.routes {
		s.metrics.Route(rt.Template)
	}
	s.metrics.Route(unmatched)
	s.http = s.newHTTPServer()
	s.limit = newConnLimit(cfg.MaxConnsPerClient, s.log, s.metrics)

	s.plain = newListeners("http", cfg.Network, cfg.SocketFile, s.limit)
	s.secure = newListeners("https", cfg.Network, cfg.SocketFile, s.limit)
	if err := sockets.StartError(s.plain.set(cfg.Addresses)); err != nil {
		return nil, errors.Join(fmt.Errorf("http: %w", err), s.closeListeners())
	}
	if err := sockets.StartError(s.secure.set(cfg.TLSAddresses)); err != nil {
		return nil, errors.Join(fmt.Errorf("https: %w", err), s.closeListeners())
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
		TLSConfig:         s.cfg.TLS.Clone(), // net/http modifies it
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ConnContext:       markReserved,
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
func (s *Server) Addrs() []net.Addr { return addrs(s.plain.bound()) }

// TLSAddrs returns the bound addresses in the order of Config.TLSAddresses.
func (s *Server) TLSAddrs() []net.Addr { return addrs(s.secure.bound()) }

// Start begins serving. It must be called at most once.
func (s *Server) Start() {
	s.listenMu.Lock()
	defer s.listenMu.Unlock()

	s.serveNew()
	for _, ln := range s.control {
		s.serveOn(&listener{Listener: ln}, s.http.Serve)
	}
}

func (s *Server) closeListeners() error {
	return closeAll(slices.Concat(s.plain.bound(), s.secure.bound(), s.control))
}

// Close stops listening and ends blocking queries with an error. Other requests get a few seconds to
// finish. Close returns when all connections have ended. It may be called more than once, and without Start.
func (s *Server) Close() error {
	s.stopOnce.Do(func() {
		s.listenMu.Lock()
		s.closed = true
		s.listenMu.Unlock()

		s.endWaits()
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		err := s.http.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			err = s.http.Close()
		}
		s.stopErr = errors.Join(err, s.closeListeners()) // in case Serve has not closed them
		s.serving.Wait()
		s.conns.Wait()
	})
	return s.stopErr
}

// unmatched names paths without a route in metrics and logs.
const unmatched = "unmatched"

// ServeHTTP serves one request. It recovers from panics in the handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	r = withoutLeadingSlashes(r)
	s.metrics.Started()
	rt, args := s.router.Match(r.URL.EscapedPath())
	template := unmatched
	if rt != nil {
		template = rt.Template
	}
	if !endpoint.FromAgent(r) {
		for name, value := range s.cfg.ResponseHeaders {
			w.Header().Set(name, value)
		}
	}
	if r.ProtoMajor > 1 {
		defer r.Body.Close() // net/http would keep the unread part of a refused body for a while
	}

	out := &recorder{ResponseWriter: w}
	blocked := false
	defer func() {
		p := recover()
		if p != nil {
			s.panicked(out, template, p)
		}
		took := time.Since(start)
		s.metrics.Served(template, out.code(), took, blocked)
		s.log.Debug("http request", "method", r.Method, "route", template, "status", out.code(), "took", took, "from", r.RemoteAddr)
		if p != nil && out.aborted {
			panic(http.ErrAbortHandler) // net/http then closes the connection, so that a partial response cannot pass for a complete one
		}
	}()
	blocked = s.serve(out, r, rt, args)
}

// withoutLeadingSlashes turns "//v1/kv/a" into "/v1/kv/a". Clients send such paths if their configured address ends in
// a slash. A redirect would not work, because Go's client follows it with a GET.
func withoutLeadingSlashes(r *http.Request) *http.Request {
	if !strings.HasPrefix(r.URL.Path, "//") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.Path = "/" + strings.TrimLeft(r.URL.Path, "/")
	if r.URL.RawPath != "" {
		r.URL.RawPath = "/" + strings.TrimLeft(r.URL.RawPath, "/")
	}
	return r
}

// panicked turns a handler's panic into a 500. If the response has started, it aborts the connection instead.
func (s *Server) panicked(w *recorder, template string, p any) {
	w.aborted = w.status != 0
	if p == http.ErrAbortHandler {
		w.aborted = true
		return
	}
	s.log.Error("http handler panicked", "route", template, "panic", p, "stack", string(debug.Stack()))
	if w.status == 0 {
		s.dispatcher.SendError(w, endpoint.Errorf(http.StatusInternalServerError, endpoint.InternalErrorText))
	}
}

// serve answers a request and reports whether it blocked or streamed.
func (s *Server) serve(w *recorder, r *http.Request, rt *endpoint.Route, args map[string]string) (blocked bool) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	endpoint.SetDeadlines(w, r)
	var err error
	if s.dispatcher.OverControlSocket(r) {
		err = guardControl(rt)
	} else {
		err = cmp.Or(s.limit.guardReserve(w, r, rt), s.guard(r))
	}
	if err == nil && rt == nil {
		err = endpoint.ErrNoRoute
	}
	if err != nil {
		s.dispatcher.Reject(w, r, err)
		return false
	}
	return s.dispatcher.Serve(w, r, rt, args, w.sent)
}

// recorder records the status code that was sent.
type recorder struct {
	http.ResponseWriter
	status  int  // 0: nothing has been sent yet
	bytes   int  // of the body
	aborted bool // the connection must not be reused
}

// WriteHeader implements http.ResponseWriter.
func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *recorder) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	w.bytes += len(b)
	return w.ResponseWriter.Write(b)
}

func (w *recorder) sent() (status, bytes int) { return w.code(), w.bytes }

// Unwrap lets http.ResponseController reach deadlines and flushing.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *recorder) code() int {
	if w.status == 0 {
		return http.StatusOK
	}
	return w.status
}
