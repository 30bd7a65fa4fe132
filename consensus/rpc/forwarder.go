package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/metrics"
)

const (
	// defaultTimeout limits a write or read whose context has no deadline.
	defaultTimeout = 10 * time.Second
	// defaultAttempt limits one request to the leader.
	defaultAttempt = 5 * time.Second
	// Bounds of the pause between attempts. A change of leader ends it early.
	minPause = 20 * time.Millisecond
	maxPause = 250 * time.Millisecond
)

// ForwarderConfig configures a Forwarder. State, Dial and Servers are required.
type ForwarderConfig struct {
	// Member is this server's raft member. On a client it must be a nil interface, not a nil pointer.
	Member Member
	// Address is this server's advertised host:port, or "" on a client.
	Address string
	// Node is this agent's ID. It selects the preferred server.
	Node string
	// Name is this agent's node name. Feeds are requested in that name.
	Name string
	// GossipIP is the IP address that this agent advertises. Its lease is for that address.
	GossipIP string
	// Secret returns the agent's own token for the local datacenter ("") or another one. It is nil if ACLs are off.
	Secret func(dc string) string
	// Announced receives the ACL mode of each server that this client asks for a feed. It may be nil.
	Announced func(acl.Mode)
	// Datacenter is the local datacenter.
	Datacenter string
	// State returns the local copy of the catalog. A later call may return another.
	State func() *state.State
	// Dial connects to the RPC protocol of a server.
	Dial Dial
	// Servers returns the host:port of each local server that is not known to have failed.
	Servers func() []string
	// CutOff returns those of them which say that they are cut off from the leader. It may be nil.
	CutOff func() []string
	// Spares returns further local servers, which a client tries while it can connect to none of Servers. It may be nil.
	Spares func() []string
	// ServerAt returns the node ID of the server at a host:port of a datacenter ("" is the local one), or "". It may be nil.
	ServerAt func(dc, addr string) string
	// Remote returns the servers of another datacenter. If it is nil, the local servers are asked for that datacenter's
	// feed.
	Remote func(dc string) []string
	// Leader replaces Member.LeaderWatch on clients.
	Leader func() (addr string, changed <-chan struct{})
	// Stale returns how fresh State is on a client, and false while nothing is loaded.
	Stale func() (catalog.Freshness, bool)
	// DNS is the same as ServerConfig.DNS. It handles updates while this server leads.
	DNS Answerer
	// Attempt limits one request to the leader; 0 means 5 s. The loss of a leader is usually noticed sooner.
	Attempt time.Duration
	// Hold is how long proxied requests wait for a reachable server. With 0 they do not wait.
	Hold    time.Duration
	Logger  *slog.Logger
	Metrics *metrics.RPC
}

// Forwarder sends an agent's requests to servers. It is safe for concurrent use.
type Forwarder struct {
	cfg           ForwarderConfig
	conns         *connPool
	calls         *callPool
	feeds         *feedClient
	local         *stateWaiter
	shown         highestShown
	hearsay       hearsay
	balancer      *balancer
	leaderBreaker *breaker // by server address
	remoteBreaker *breaker // by datacenter name

	ctx         context.Context // ends at Close
	cancel      context.CancelFunc
	indexes     map[catalog.Consistency]*indexBatcher
	seenIndex   atomic.Uint64          // the highest log index seen in a reply to a write
	relayServer atomic.Pointer[string] // the server that last relayed to the leader, or nil
	messages    chan struct{}          // semaphore for DNS messages in flight
	buffers     bufferPool
	closeOnce   sync.Once
}

// NewForwarder returns a forwarder. It dials on first use.
func NewForwarder(cfg ForwarderConfig) *Forwarder {
	if cfg.Attempt <= 0 {
		cfg.Attempt = defaultAttempt
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	f := &Forwarder{
		cfg: cfg, conns: newConnPool(cfg.Dial), balancer: newBalancer(cfg.Node),
		leaderBreaker: newBreaker(), remoteBreaker: newBreaker(), messages: make(chan struct{}, maxMessages),
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.calls = newCallPool(f.conns)
	f.feeds = &feedClient{f: f, followed: map[string]*feed{}}
	f.local = &stateWaiter{current: cfg.State, pull: f.feeds.pull, closed: f.ctx.Done()}
	f.indexes = map[catalog.Consistency]*indexBatcher{
		catalog.WithPrimary: newIndexBatcher(f, catalog.WithPrimary),
		catalog.Default:     newIndexBatcher(f, catalog.Default),
		catalog.Consistent:  newIndexBatcher(f, catalog.Consistent),
	}
	return f
}

// Close cancels all requests and feeds, closes all connections, and waits for that. Later writes and reads fail, unless
// Member is the leader.
func (f *Forwarder) Close() error {
	f.closeOnce.Do(func() {
		f.cancel()
		f.conns.close()
		f.calls.close()
		for _, x := range f.indexes {
			x.close()
		}
	})
	return nil
}

// Leader returns the leader's host:port, or "" if none is known.
func (f *Forwarder) Leader() string {
	addr, _ := f.leader()
	return addr
}

func (f *Forwarder) leader() (string, <-chan struct{}) {
	if f.cfg.Member != nil {
		return f.cfg.Member.LeaderWatch()
	}
	return f.cfg.Leader()
}

// Peers returns the host:port of all servers in the raft configuration. A client asks a server, and returns nil if none
// answers.
func (f *Forwarder) Peers() []string {
	if f.cfg.Member != nil {
		return f.cfg.Member.Peers()
	}
	ctx, cancel := context.WithTimeout(f.ctx, 3*time.Second)
	defer cancel()
	for _, addr := range f.order(f.servers()) {
		if peers, err := f.peersOf(ctx, addr); err == nil {
			return peers
		}
	}
	return nil
}

// peersOf asks one server. Its short timeout leaves time for others if this one is silent.
func (f *Forwarder) peersOf(ctx context.Context, addr string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	r, _, err := f.call(ctx, addr, query{path: pathPeers})
	return r.Peers, err
}

// leads reports whether this agent is the leader at addr, or has become the leader since.
func (f *Forwarder) leads(addr string) bool {
	m := f.cfg.Member
	return m != nil && (addr != "" && addr == f.cfg.Address || m.IsLeader())
}

// target returns the server for an attempt ("" for none), and whether that server must relay to the leader.
//
// A client's knowledge of the leader may be stale, and it may not reach the leader. So every second attempt goes to
// another server, and so do all while the leader does not answer.
//
// A server knows the leader from raft. If it has had none for longer than an election takes, it tries another server
// about once a second: it may be cut off from the leader only, or its disk may hang. Once that has worked, it does so
// at the first attempt. A server that has been removed from raft also asks others.
func (f *Forwarder) target(leader string, attempt int) (addr string, relay bool) {
	relayServer := f.relayServer.Load()
	switch {
	case f.cfg.Member != nil && leader == "" && attempt == 0 && relayServer != nil:
		return *relayServer, true
	case f.cfg.Member != nil && leader != "":
		return leader, false
	case f.cfg.Member != nil && (attempt < 8 || attempt%4 > 0) && slices.Contains(f.cfg.Member.Peers(), f.cfg.Address):
		return "", false
	case leader != "" && attempt%2 == 0 && f.leaderBreaker.allow(leader):
		return leader, false
	}
	others := slices.DeleteFunc(f.rank(f.servers()), func(addr string) bool {
		return addr == leader || addr == f.cfg.Address
	})
	if len(others) == 0 {
		return leader, false
	}
	if healthy := slices.DeleteFunc(slices.Clone(others), f.leaderBreaker.failing); len(healthy) > 0 {
		others = healthy
	}
	return others[attempt/2%len(others)], true
}

var (
	errNoLeader = errors.New("no leader")
	errClosed   = errors.New("the agent is shutting down")
	errDeposed  = errors.New("another server became the leader")
	errSlow     = errors.New("the leader did not answer in time")
)

// noLeaderError explains why there is no leader to ask.
func (f *Forwarder) noLeaderError() error {
	if f.cfg.Member != nil {
		if err := f.cfg.Member.Paused(); err != nil {
			return fmt.Errorf("%w: %w", errNoLeader, err)
		}
	}
	return errNoLeader
}

// cannotRecover reports whether waiting for an election is useless: this is the only server, and it cannot write.
func (f *Forwarder) cannotRecover() bool {
	return f.cfg.Member != nil && f.cfg.Member.Paused() != nil && len(f.cfg.Member.Peers()) == 1
}

// withDefaultTimeout gives a context a deadline if it has none.
func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, defaultTimeout)
}

// pause waits before the next attempt, with backoff, or until the leader changes. It returns false if there should be
// no further attempt.
func (f *Forwarder) pause(ctx context.Context, changed <-chan struct{}, attempts int) bool {
	return !f.cannotRecover() && f.sleep(ctx, changed, wait.Backoff{Min: minPause, Max: maxPause}.Delay(attempts))
}

// sleep waits for d, or until changed is closed. It returns false if ctx or the
// forwarder has ended.
func (f *Forwarder) sleep(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	ctx, cancel := f.bind(ctx)
	defer cancel()
	return wait.SleepOrWake(ctx, d, changed) == nil && f.ctx.Err() == nil
}

// Member is this server's raft member.
type Member interface {
	// Apply commits a command if this member leads. An error that is not the command's own wraps
	// command.ErrNothingWritten or command.ErrOutcomeUnknown.
	Apply(ctx context.Context, c command.Command) (command.Result, error)
	// Read returns once the local state is fresh enough for the mode. All modes but Stale need this member to lead.
	Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error)
	// ReadIndex returns the index that a state must reach to serve the mode. This member must lead.
	ReadIndex(ctx context.Context, mode catalog.Consistency) (uint64, error)
	// AnnounceCommit makes the other servers apply what is committed without delay, if this member leads.
	AnnounceCommit()
	// LeaderWatch returns the leader's host:port, or "", and a channel that is closed at the next change.
	LeaderWatch() (addr string, changed <-chan struct{})
	// IsLeader reports whether this member leads and serves reads.
	IsLeader() bool
	// Paused returns why this member can neither lead nor write for now, or nil.
	Paused() error
	// Diverged returns why this member may serve only stale reads, or nil.
	Diverged() error
	// Peers returns the host:port of all servers.
	Peers() []string
}
