package rpc

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"muster/catalog/state"
	"muster/catalog/view"
	"muster/consensus/liveness"
	"muster/consensus/rpc/internal/calls"
	"muster/metrics"
)

const (
	// headerTimeout limits reading a request's header, and bodyTimeout its body.
	headerTimeout = 5 * time.Second
	bodyTimeout   = 30 * time.Second
	// writeTimeout limits writing a reply.
	writeTimeout = 30 * time.Second
	// serverIdle is how long a connection may be idle. Agents close theirs sooner.
	serverIdle = 2 * time.Minute
	// drainTimeout is how long Close lets requests finish.
	drainTimeout = 3 * time.Second
	// maxHeaderBytes limits a request's header. It must fit any 16 KiB header that an agent's HTTP API accepts, and
	// HTTP/2 adds 32 bytes per field.
	maxHeaderBytes = 128 << 10
	// maxStreams is how many concurrent requests one connection carries, including blocking ones. An agent with more
	// opens another connection.
	maxStreams = 1000
)

// ServerConfig configures a Server. Datacenter, Feed, Relay, API, Logger and Metrics are optional.
type ServerConfig struct {
	// Listener yields the connections of the RPC protocol. Close closes it.
	Listener net.Listener
	// Address is this server's advertised host:port.
	Address string
	Member  Member
	// State is the state that Member applies commands to.
	State *state.State
	// Datacenter is the local datacenter, and the default for feeds.
	Datacenter string
	// Feed returns the source for a datacenter's feed, or false if the datacenter is unknown.
	Feed func(dc string) (view.Source, bool)
	// Peers answers the requests of other servers.
	Peers PeerService
	// Relay returns the forwarder for agents that cannot reach the leader. If it is nil, they are only told who leads.
	Relay func() *Forwarder
	// Access checks tokens. If it is nil, ACLs are off and nobody may change tokens and policies.
	Access Access
	// Knows reports whether a node ID is that of a member of this cluster, in any status. If it is nil, all are.
	Knows func(id string) bool
	// MayLease reports whether a certificate may hold the lease of a member. If it is nil, all may.
	MayLease func(member string, by *x509.Certificate) bool
	// DNS answers the DNS messages that agents forward. If it is nil, they are refused.
	DNS Answerer
	// API serves all other requests, except /v1/agent/.
	API     http.Handler
	Logger  *slog.Logger
	Metrics *metrics.RPC
}

// Server answers other agents on the server port.
type Server struct {
	cfg   ServerConfig
	http  *http.Server
	calls *calls.Server

	closing   context.Context // ends when Close begins
	cancel    context.CancelFunc
	closeOnce sync.Once
	closeErr  error
	serving   sync.WaitGroup // the call of Serve
	answering chan struct{}  // semaphore for DNS messages
	conns     sync.WaitGroup
	feeder    *view.Feeder
	leases    liveness.LeaseTable // of the local members that it feeds

	queryQuota sync.Mutex // held from the quota check of a prepared query until its commit

	mu       sync.Mutex
	closed   bool // no further request is admitted
	handlers sync.WaitGroup
}

// NewServer returns a server. It accepts nothing before Start.
func NewServer(cfg ServerConfig) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, answering: make(chan struct{}, maxAnswering), feeder: view.NewFeeder(maxLoads)}
	s.closing, s.cancel = context.WithCancel(context.Background())
	s.calls = &calls.Server{
		Accepts: isShortCall, Handler: http.HandlerFunc(s.shortCall), Closing: s.closing, Drain: drainTimeout, Logger: cfg.Logger,
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	s.http = &http.Server{
		Handler:           s,
		Protocols:         protocols,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       serverIdle,
		MaxHeaderBytes:    maxHeaderBytes,
		// Only the size of a header is limited. A request that an agent has accepted can have more fields than Go's default
		// of 500: the agent adds its own, and an agent that was built with Go 1.26 counts none.
		MaxHeaderValueCount: maxHeaderBytes,
		ErrorLog:            slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
		ConnContext:         withConn,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams,
			// Pings end the requests of an agent that vanished.
			SendPingTimeout: 15 * time.Second, PingTimeout: 10 * time.Second,
			WriteByteTimeout: writeTimeout,
		},
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				s.conns.Add(1)
			case http.StateClosed, http.StateHijacked: // the handler closes a hijacked connection
				s.conns.Done()
			}
		},
	}

	return s
}

// Start begins to serve. Call it at most once.
func (s *Server) Start() {
	s.serving.Go(func() {
		if err := s.http.Serve(s.cfg.Listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.cfg.Logger.Error("rpc listener failed", "error", err)
		}
	})
}

// Close ends all feeds, gives other requests a few seconds, and returns when all have ended. It may be called more than
// once, and without Start.
func (s *Server) Close() error {
	s.closeOnce.Do(func() {
		s.cancel()
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		err := s.http.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			err = s.http.Close()
		}
		for _, err := range []error{err, s.cfg.Listener.Close()} {
			if !errors.Is(err, net.ErrClosed) { // Shutdown or the listener's owner may have closed it
				s.closeErr = errors.Join(s.closeErr, err)
			}
		}
		s.serving.Wait()
		s.conns.Wait()
		s.mu.Lock()
		s.closed = true
		s.mu.Unlock()
		s.handlers.Wait()
	})
	return s.closeErr
}
