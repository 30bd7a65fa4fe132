// Package agent wires the components of a muster agent together, and starts, reloads and stops them in order. Several
// agents can run in one process.
package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl/auth"
	"muster/catalog/admission"
	"muster/catalog/httpapi"
	"muster/catalog/inbox"
	"muster/catalog/local"
	"muster/catalog/pkg/longlock"
	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/catalog/source"
	"muster/cmd/internal/agent/internal/address"
	"muster/cmd/internal/agent/internal/apibackend"
	"muster/cmd/internal/agent/internal/autojoin"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/configfiles"
	"muster/cmd/internal/agent/internal/dnsbackend"
	"muster/cmd/internal/agent/internal/leave"
	"muster/cmd/internal/agent/internal/listeners"
	"muster/cmd/internal/agent/internal/watches"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
	"muster/cmd/internal/logging"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/logstore"
	"muster/consensus/reach"
	"muster/consensus/rpc"
	"muster/dns/resolve"
	"muster/dns/server"
	"muster/metrics"
	"muster/probes"
	"muster/probes/remote"
)

// Options holds what an agent needs besides its configuration.
type Options struct {
	Version   string
	Revision  string // source revision; may be empty
	BuildDate string // RFC 3339; may be empty
	// LogOutput receives the log. Use a [logging.Buffer] so that a blocked reader cannot stall the agent. LogColour
	// enables colours for a terminal.
	LogOutput io.Writer
	LogColour bool
	// LogJournal is set when journald reads the log.
	LogJournal bool
	// LogCopies also receive the log. It may be nil.
	LogCopies *logging.Copies
	// TakeStandardLog makes the agent's log the target of Go's standard log. That belongs to the whole process, so the
	// caller ends it with [logging.ResetStandard].
	TakeStandardLog bool
	// LoadConfig has built the agent's configuration, and builds it again for Reload. If it is nil, Reload fails.
	LoadConfig config.Loader
	// Sockets are DNS sockets from the service manager; see [dns.Deps]. The caller owns them and may close them after
	// New.
	Sockets []*os.File
	// PreviousSockets are the [Agent.DNSFiles] of the agent that ran before; see [server.Deps].
	PreviousSockets []*os.File
	// ControlSocket is [httpapi.Config.ControlSocket]. Empty means none.
	ControlSocket string
	// Host has the addresses that the agent follows; see [Agent.Moves]. It needs LoadConfig. If it is nil, the agent
	// neither watches nor saves its address.
	Host hostaddr.Host
	// Resolve looks up the names of agents to join. Nil means the system's resolver.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	// ResolvConf is the path of the host's resolv.conf, as in [dns.Deps]. Empty means that the host has none.
	ResolvConf string
	// FormerAddr is the address that this process advertised before it moved. Zero means that it has not moved.
	FormerAddr netip.Addr
	// Cloned is why the agent before this one has left its node to another host, or nil. This agent then only reads.
	Cloned error
	// Synced is called once, when this agent has sent its registrations and finds its node in the catalog. It may be nil.
	Synced func()
	// EnrollAgain replaces a client's credentials if it was revoked for its absence, and reports whether it has. It needs
	// LoadConfig. If it is nil, such an agent stays out.
	EnrollAgain func(ctx context.Context, servers []string) (bool, error)

	// Network carries all traffic of DNS, HTTP, probes and the cluster. Nil means the host's network.
	Network sockets.Network
	// OpenRaftBackend opens a server's log and snapshots. Nil means the files in the data directory.
	OpenRaftBackend logstore.OpenBackend
	// OwnDelay is a meter that the caller runs until Close has returned. Nil means that the agent runs its own.
	OwnDelay *owndelay.Meter
	// FallbackEpoch takes the place of [restartstate.Epoch] on a system that cannot tell a reboot from a restart. Empty
	// means that checks keep no status across a restart there.
	FallbackEpoch string
}

// Agent is the daemon. New binds its ports, Start starts its goroutines, and Close stops it.
type Agent struct {
	opts      Options
	started   time.Time
	cfg       atomic.Pointer[config.Config] // replaced by Reload
	cfgFiles  *configfiles.Status
	logs      *logging.Logger
	metrics   *metrics.Registry
	beat      *wait.Beat
	ownDelay  *owndelay.Meter
	admission *admission.Control
	certs     certs.Stores
	host      *enroll.Identity // nil: the agent has not enrolled
	copied    bool             // the data directory is a copy of another host's, so this agent only reads
	enforcer  *auth.Enforcer   // nil: ACLs are off
	announced *auth.Announced  // nil on servers

	// The local datacenter and the remote ones.
	node        *cluster.Node
	role        role
	inbox       *inbox.Inbox
	forwarder   *rpc.Forwarder
	tags        *cluster.Tags
	autojoin    *autojoin.Resolver
	remoteViews *federation.Views
	addresses   *address.Watcher    // nil: the agent does not move
	clones      *cluster.CloneWatch // nil on servers and enrolled hosts
	current     chan struct{}       // closed when the catalog has caught up with the cluster
	mayServe    chan bool           // gets one value, after any wait for a boot: whether DNS starts
	settled     chan struct{}       // see [startingReadiness]

	// This node's services and checks.
	journal   *restartstate.Journal // saves the state of checks for the next start
	store     *local.Store
	adopted   bool // this start has taken over a Consul agent's registrations
	registrar *local.Registrar
	syncer    *local.Syncer
	sync      leave.Pausable // runs the syncer
	syncState cluster.SyncState
	runner    *probes.Runner
	observer  *remote.Observer
	sources   source.Set

	// The listeners, and what they serve.
	dnsSource *dnsbackend.Source
	reach     *reach.Tracker
	dns       *server.Server  // nil: off
	http      *httpapi.Server // has no addresses if it is off
	zones     []zoneServer    // get the DNS settings of a reload
	listeners *listeners.Keeper
	dnsFiles  dnsFilesFollower
	reporter  *apibackend.Reporter
	watches   *watches.Manager

	reloadMu   longlock.Mutex // serializes Reload
	closers    closers
	closeOnce  sync.Once
	closeErr   error
	done       chan struct{}
	moves      chan Move // has room for the only move
	finishOnce sync.Once
	failure    error       // why the agent must stop; set before done is closed
	crashed    atomic.Bool // set by abandon
}

// role builds and starts what only a server or only a client has. The wiring calls its methods in this order.
type role interface {
	// configureForwarder completes the configuration of the RPC client. The node and the ACLs exist.
	configureForwarder(*rpc.ForwarderConfig)
	// addSources adds the sources of services that need the role.
	addSources(*config.Config)
	// configureDNS completes the dependencies of the DNS server.
	configureDNS(*config.Config, *server.Deps) error
	// buildServices builds the remaining components, and completes the dependencies of the HTTP API and its reporter.
	buildServices(*config.Config, *httpapi.Deps) error
	// startCatalog starts raft or the view. Gossip is not running yet.
	startCatalog() error
	// startDuties starts what needs gossip. HTTP is not open yet.
	startDuties() error
	// startDNS starts answering DNS, if it is on.
	startDNS()
	// recheckPeers aborts the connections to and from peers that are no longer trusted.
	recheckPeers()
	// leaver returns the role's steps of a leave.
	leaver() leave.Role
	// failure returns why the catalog has stopped for good, or nil. Call it before anything is closed.
	failure() error
}

// zoneServer is a component that serves the DNS zones.
type zoneServer interface{ Reload(resolve.Config) error }

// New builds an agent from a valid configuration and binds all its ports. On failure it releases everything it has
// opened.
func New(cfg config.Config, opts Options) (*Agent, error) {
	opts.Network = sockets.OrSystem(opts.Network)
	a := &Agent{
		opts: opts, started: time.Now(), moves: make(chan Move, 1),
		done: make(chan struct{}), current: make(chan struct{}), settled: make(chan struct{}),
		mayServe: make(chan bool, 1),
	}
	a.cfg.Store(&cfg)
	if err := a.build(&cfg); err != nil {
		_ = a.closers.closeAll() // the build error is the one that matters
		return nil, err
	}
	return a, nil
}

// Done is closed when the agent must stop: it has left the cluster, or it has failed, for example on a write to the
// raft log. The caller then calls Close.
func (a *Agent) Done() <-chan struct{} { return a.done }

// finish closes Done without an error.
func (a *Agent) finish() { a.fail(nil) }

// fail closes Done. Close then returns err.
func (a *Agent) fail(err error) {
	a.finishOnce.Do(func() {
		a.failure = err
		close(a.done)
	})
}

// Logger returns the agent's logger.
func (a *Agent) Logger() *slog.Logger { return a.logs.Logger }

// DNSAddrs returns the addresses that DNS is bound to, or none if DNS is off.
func (a *Agent) DNSAddrs() []netip.AddrPort {
	if a.dns == nil {
		return nil
	}
	return a.dns.Addrs()
}

// DNSFiles returns copies of the sockets that DNS has bound; see [server.Server.Files].
func (a *Agent) DNSFiles() ([]*os.File, error) {
	if a.dns == nil {
		return nil, nil
	}
	return a.dns.Files()
}

// HTTPAddrs returns the addresses that the HTTP API is bound to, or none if it is off.
func (a *Agent) HTTPAddrs() []net.Addr { return a.http.Addrs() }

// Leave removes this node from the cluster permanently and closes Done. A server leaves raft, every agent leaves
// gossip, and the leader removes the node from the catalog. The node's registrations stay on its disk and return if it
// rejoins. A Conflict error means that the other servers need this one for a quorum; then nothing has changed.
func (a *Agent) Leave(ctx context.Context) error {
	if err := a.node.RequireAddress(); err != nil {
		return err
	}

	if !a.copied && !a.node.Refusal.Revoked() { // otherwise the node is not this agent's
		l := leave.Agent{Node: a.node, Role: a.role.leaver(), Store: a.store, Registrar: a.registrar, Sync: &a.sync, Logger: a.logs.Logger}
		if err := l.Leave(ctx); err != nil {
			return err
		}
	}
	a.finish()
	return nil
}

// LeavesAtSIGTERM reports whether the running configuration asks the agent to leave the cluster at that signal.
func (a *Agent) LeavesAtSIGTERM() bool { return a.config().LeaveOnTerm }

// LeaveTime returns the longest time that Leave spends draining.
func (a *Agent) LeaveTime() time.Duration {
	if !a.config().DrainOnLeave {
		return 0
	}
	return a.registrar.DrainTime("")
}

// Close stops all components in the reverse order of their start, and waits for them. If the agent had failed, the
// error includes the cause. Close may be called more than once, and without Start.
func (a *Agent) Close() error {
	a.closeOnce.Do(func() {
		failed := a.role.failure()
		select {
		case <-a.done:
			failed = errors.Join(failed, a.failure)
		default:
		}
		a.closeErr = errors.Join(failed, a.closers.closeAll())
	})
	return a.closeErr
}

func (a *Agent) config() *config.Config { return a.cfg.Load() }

// abandon stops the agent as a crash would, without telling other agents. It is for tests.
func (a *Agent) abandon() {
	a.crashed.Store(true)
	_ = a.Close() // errors do not matter after a crash
}

// StatusLine describes the agent's state in one line. It calls into every component that serves requests and takes
// their locks, so it blocks if one of them hangs. It returns an error if the agent has failed.
func (a *Agent) StatusLine() (string, error) {
	select {
	case <-a.done:
		if a.failure != nil {
			return "", a.failure
		}
	default:
	}
	cfg := a.config()
	if a.dns != nil {
		q, err := resolve.NewQuestion(cfg.DNS.Domain, "SOA", true)
		if err != nil {
			return "", fmt.Errorf("ask for the zone: %w", err)
		}
		_ = a.dns.Explain(q) // only checks that DNS does not hang; any answer will do
	}
	role, place := "client", "no server in reach"
	if cfg.Server {
		role, place = "server", "no leader"
	}
	switch leader := a.forwarder.Leader(); {
	case a.missingAddress() != "":
		place = "no address (" + a.missingAddress() + ")"
	case a.node.IsLeader():
		place = "leads"
	case leader != "":
		place = "follows " + leader
	}
	critical, checks := 0, a.store.Checks()
	for _, c := range checks {
		if c.Status == catalog.Critical {
			critical++
		}
	}
	return a.cfgFiles.Headline() + fmt.Sprintf("%s of %s, %s; index %d; %d services, %d checks (%d critical) of its own",
		role, cfg.Datacenter, place, a.node.State.Snapshot().Index, len(a.store.Instances()), len(checks), critical), nil
}

// closers runs cleanup functions in reverse order, each exactly once.
type closers struct {
	list []namedCloser
}

type namedCloser struct {
	name  string
	close func() error
}

func (c *closers) add(name string, close func() error) {
	c.list = append(c.list, namedCloser{name, close})
}

// closeAll runs every closer, even after a failure, and joins their errors.
func (c *closers) closeAll() error {
	var errs []error
	for i := len(c.list) - 1; i >= 0; i-- {
		if err := c.list[i].close(); err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", c.list[i].name, err))
		}
	}
	c.list = nil
	return errors.Join(errs...)
}
