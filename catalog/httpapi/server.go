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

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/pkg/decode"
	"muster/catalog/state"
	"muster/metrics"
)

const (
	// headerTimeout bounds the arrival of a request's header.
	headerTimeout = 5 * time.Second
	// bodyTimeout bounds the arrival of a request's body.
	bodyTimeout = 30 * time.Second
	// writeTimeout bounds the departure of an answer, counted from its first byte.
	writeTimeout = 60 * time.Second
	// idleTimeout is how long a connection may wait for its next request.
	idleTimeout = 2 * time.Minute
	// drainTimeout is how long Close lets requests finish before it cuts them.
	drainTimeout = 5 * time.Second
	// maxHeaderBytes is what net/http is told; it allows itself 4 KiB more, which makes 16 KiB.
	maxHeaderBytes = 12 << 10
	// maxBodyBytes is the largest request body: that of the largest KV value.
	maxBodyBytes = catalog.MaxValueBytes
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

// State is where reads look.
type State interface {
	Snapshot() *state.Snapshot
	Changes() *state.ChangeLog
}

// Consensus is how writes reach the log and reads become fresh. All methods are
// safe for concurrent use; errors carry catalog codes.
type Consensus interface {
	// Apply commits a command. When ctx ends first the outcome is unknown.
	Apply(ctx context.Context, c command.Command) (command.Result, error)
	// Read returns once the local state is as fresh as the mode asks.
	Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error)
	// Leader is the leader's host:port, "" while none is known.
	Leader() string
	// Peers are the host:port of all voters.
	Peers() []string
}

// Deps are what the server serves from. All but DNS, UI and Places are needed, and
// Operator and Zones on servers only.
type Deps struct {
	State          State
	Consensus      Consensus
	Registrations  Registrations
	Agent          Agent
	Sources        func() []api.AgentSource                   // where this agent's services come from; nil: not known
	SourceOf       func(*catalog.Instance) string             // the one among them of an instance; nil: not known
	Operator       Operator                                   // what administers the cluster; called on servers alone
	Places                                                    // the other agents of the cluster; the zero value knows none
	Sessions       Sessions                                   // nil on client agents
	Abroad         Abroad                                     // nil: there is no other datacenter
	ACL            *ACL                                       // nil: ACLs are off
	Snapshots      Snapshotter                                // nil: no snapshots are served
	DNS            Explainer                                  // nil: DNS is off
	Zones          ZoneSigner                                 // makes keys of the DNS zones; called on servers alone
	RecordText     func(*dynamic.Record) (rtype, data string) // of dynamic updates, as zone files have it
	Ready          func() bool                                // whether this agent may be sent traffic
	Unfit          func() error                               // why this agent is not ready even with a catalog. May be nil itself
	Paused         func() error                               // why this agent, which answers, cannot write for now; nil if it can. May be nil itself
	Metrics        *metrics.HTTP
	MetricsHandler http.Handler // serves /metrics
	Series         Series       // for agent/metrics as JSON
	Logs           Logs         // for agent/monitor
	UI             http.Handler // serves /ui/; nil: the UI is off
	Logger         *slog.Logger
}

// Server serves the API on all its addresses.
type Server struct {
	queryQuota sync.Mutex // held from the check of a prepared query's quota to its commit

	cfg       Config
	deps      Deps
	log       *slog.Logger
	routes    *routeNode
	hosts     atomic.Pointer[hostList]
	access    access
	plain     []net.Listener
	secure    []net.Listener // still without TLS
	http      *http.Server
	csrf      *http.CrossOriginProtection
	shapes    decode.Shapes // of what bodies decode into
	intervals *intervals    // of agent/metrics

	meshOnce sync.Once // warns of registrations for a mesh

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
		cfg: cfg, deps: deps, log: deps.Logger,
		access:  access{blocked: cfg.BlockedPaths, writers: cfg.WritesFrom},
		csrf:    http.NewCrossOriginProtection(),
		closing: make(chan struct{}), intervals: newIntervals(deps.Series, time.Now()),
	}
	s.AllowHosts(cfg.AllowedHosts)
	s.routes = newRouter(s.table(), deps.Metrics)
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
