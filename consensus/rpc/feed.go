package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
	"muster/catalog/view"
)

const (
	// openTimeout limits opening a feed at one server. A view allows twice that, so a silent server leaves time for
	// another.
	openTimeout = time.Second
	// rebalanceInterval is about how long a feed stays at a server that is not this agent's preferred one. Otherwise
	// all feeds would end up at the servers that were restarted first.
	rebalanceInterval = 3 * time.Minute
	// directRetryInterval is about how long a feed comes through a peer before this server tries the remote datacenter
	// again.
	directRetryInterval = 10 * time.Second
	// viaPeerParam asks a peer for a remote datacenter's feed. The peer must have that feed directly.
	viaPeerParam = "around"
)

// feedClient opens feeds, and remembers which server each one comes from.
type feedClient struct {
	f *Forwarder

	mu       sync.Mutex
	followed map[string]*feed // the newest feed of each datacenter
	rejected time.Time        // see Forwarder.FeedRejected
}

// Feed opens the change feed of a datacenter ("" is the local one), for view.Config. Each agent has a preferred server.
// Another call for the same datacenter counts the previous server as failed and prefers others for a while. With
// copied, the server may write requests to the reader to compare the follower's rows.
//
// The reader must be closed. It has a method Server() string. It ends with ctx and with the forwarder.
func (f *Forwarder) Feed(ctx context.Context, dc string, since uint64, copied bool) (io.ReadCloser, error) {
	return f.feeds.follow(ctx, dc, since, copied)
}

func (c *feedClient) follow(ctx context.Context, dc string, since uint64, copied bool) (io.ReadCloser, error) {
	successor := c.forget(dc)
	servers, remote := c.servers(dc)
	if remote == "" {
		return c.openFirst(ctx, feedSource{servers: servers, first: successor}, dc, since, copied)
	}
	sources := []feedSource{{dc: remote, servers: servers}, {servers: c.f.otherServers(), viaPeer: true}}
	if !c.f.remoteBreaker.allow(dc) {
		slices.Reverse(sources)
	}
	err := catalog.Errorf(catalog.NotFound, noDatacenter)
	for _, src := range sources {
		if len(src.servers) == 0 {
			continue
		}
		opened, failed := c.openFirst(ctx, src, dc, since, copied)
		if !src.viaPeer {
			c.f.remoteBreaker.record(dc, failed == nil)
		}
		if failed == nil {
			return opened, nil
		}
		if !src.viaPeer || len(servers) == 0 { // prefer the error of the direct attempt, which says more
			err = failed
		}
	}
	return nil, err
}

// servers returns the servers that offer a datacenter's feed, and their datacenter ("" is the local one).
func (c *feedClient) servers(dc string) (servers []string, remote string) {
	if dc == "" || c.f.cfg.Remote == nil || catalog.EqualFold(dc, c.f.cfg.Datacenter) {
		return c.f.servers(), ""
	}
	return c.f.cfg.Remote(dc), dc
}

// forget drops the feed that a new one replaces. It counts its server as failed, unless the feed was moved on purpose.
// A stale server that was left for the leader does count. It returns the server that was chosen for the new feed, or "".
func (c *feedClient) forget(dc string) (successor string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	last := c.followed[dc]
	if last == nil {
		return ""
	}
	delete(c.followed, dc)

	if chosen := last.successor.Load(); chosen != nil {
		c.f.balancer.fail(last.server) // if the leader fails, the other servers are tried before this stale one
		return *chosen
	}
	if !last.moved.Load() && !last.viaPeer {
		c.f.balancer.fail(last.server)
	}
	return ""
}

// open opens the feed at one server.
func (c *feedClient) open(ctx context.Context, src feedSource, addr, dc string, since uint64, copied bool) (_ *feed, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	unbind := context.AfterFunc(c.f.ctx, func() { cancel(errClosed) })
	timeout := time.AfterFunc(openTimeout, func() { cancel(errSlow) })
	fd := &feed{server: addr, viaPeer: src.viaPeer, end: func() { timeout.Stop(); unbind(); cancel(context.Canceled) }}
	defer func() {
		if err != nil {
			fd.end()
			err = fmt.Errorf("feed of %s: %w", addr, err)
		}
	}()
	params := url.Values{"dc": {dc}, "since": {strconv.FormatUint(since, 10)}}
	if c.f.cfg.Secret != nil && src.dc == "" {
		params.Set(nodeParam, c.f.cfg.Name)
	}
	params.Set(digestParam, strconv.Itoa(state.DigestVersion))
	if copied {
		params.Set(copyParam, "1")
	}
	switch {
	case src.viaPeer:
		params.Set(viaPeerParam, "1")
	case src.dc == "": // tokens and indexes are valid only in the local datacenter
		params.Set(aclParam, strconv.Itoa(catalog.Level))
		params.Set(memberParam, c.f.cfg.Name)
		params.Set(addressParam, c.f.cfg.GossipIP)
	}
	req, err := c.f.newRequest(ctx, src.dc, addr, query{path: pathFeed, params: params})
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", feedProtocol)
	req.Header.Set(pullHeader, "1")
	resp, err := c.f.conns.forFeeds(src.dc).RoundTrip(req)
	if err != nil && ctx.Err() != nil {
		// The feed gives up just before its dial does, and so does not learn whether TCP or TLS hangs. The dial before tells.
		return nil, cmp.Or(c.f.conns.lastTimeout(src.dc, addr), err)
	}
	if err != nil {
		return nil, err
	}
	fd.body = resp.Body
	c.reportACLMode(resp)
	switch {
	case resp.StatusCode == http.StatusSwitchingProtocols && resp.Header.Get(pullHeader) != "":
		fd.acks = resp.Body.(io.Writer)                          // net/http promises this for the status 101
		context.AfterFunc(ctx, func() { _ = resp.Body.Close() }) // after an upgrade the transport no longer closes the connection
	case resp.StatusCode < http.StatusMultipleChoices:
		resp.Body.Close()
		return nil, view.ErrOldServer
	default:
		err = responseError(resp)
		resp.Body.Close()

		if resp.StatusCode == http.StatusForbidden && src.dc == "" && !src.viaPeer {
			err = fmt.Errorf("%w: %w", view.ErrTokenRefused, err)
		}
		return nil, err
	}
	if !timeout.Stop() {
		resp.Body.Close()
		return nil, errSlow
	}
	fd.puller = &puller{queued: make(chan uint64, 1)}
	go fd.puller.run(ctx, fd)
	fd.startRebalancing(ctx, c.f, dc)
	return fd, nil
}

// reportACLMode passes on the ACL mode that a server announces, before any row of its feed is read.
//
// A server that is not ready does not speak for the cluster. It may be an empty one without ACLs that has joined by
// mistake, and a client that has lost the real servers would then show its saved catalog to anybody.
func (c *feedClient) reportACLMode(resp *http.Response) {
	if resp.StatusCode == http.StatusServiceUnavailable {
		return
	}

	text := resp.Header.Get(modeHeader)
	if c.f.cfg.Announced != nil && text != "" {
		c.f.cfg.Announced(acl.ParseMode(text))
	}
}

// feed is the follower's end of an open feed.
type feed struct {
	body      io.ReadCloser
	acks      io.Writer
	writing   sync.Mutex // held while acks is written to
	puller    *puller
	server    string
	viaPeer   bool // a remote datacenter's feed that comes through a peer
	end       func()
	rebalance *time.Timer
	moved     atomic.Bool            // it was ended to switch to a better server
	successor atomic.Pointer[string] // that server, if it is known to be current
}

// Read implements io.Reader.
func (fd *feed) Read(p []byte) (int, error) {
	n, err := fd.body.Read(p)
	switch {
	case err != nil && fd.successor.Load() != nil:
		err = view.ErrBetterServer
	case err != nil && fd.moved.Load():
		err = errRebalanced
	case err == io.EOF:
		err = errEnded
	}
	return n, err
}

// Answer acknowledges a heartbeat, which renews this agent's lease.
func (fd *feed) Answer() {
	_, _ = fd.Write(heartbeatAck) // the next read returns the error of a broken connection
}

// heartbeatAck is not a valid message kind, so the server can tell it from a reply.
var heartbeatAck = []byte{1}

// Write sends one whole message to the server.
func (fd *feed) Write(p []byte) (int, error) {
	fd.writing.Lock()
	defer fd.writing.Unlock()
	return fd.acks.Write(p)
}

var (
	errRebalanced = errors.New("switching to a preferred server")
	errEnded      = errors.New("the server closed the connection")
)

// Server returns the host:port of the server that sends the feed.
func (fd *feed) Server() string { return fd.server }

// Close ends the feed.
func (fd *feed) Close() error {
	fd.rebalance.Stop()
	fd.end()
	return fd.body.Close()
}

// startRebalancing checks periodically whether the feed should move to another server.
func (fd *feed) startRebalancing(ctx context.Context, f *Forwarder, dc string) {
	pause, tryMove := rebalanceInterval, func() bool { return fd.moveToPreferred(ctx, f, dc) }
	if fd.viaPeer {
		pause, tryMove = directRetryInterval, func() bool { return fd.moveToDirect(ctx, f, dc) }
	}
	fd.rebalance = time.AfterFunc(pause, func() {
		if ctx.Err() == nil && !tryMove() {
			fd.rebalance.Reset(pause)
		}
	})
	fd.rebalance.Reset(pause/2 + rand.N(pause)) // random, so that a cluster's feeds move one by one
}

// move ends the feed so that it is reopened at a better server.
func (fd *feed) move() {
	fd.moved.Store(true)
	fd.end()
}

// moveToPreferred ends the feed if the agent's preferred server is another one and is healthy.
//
// It asks that server first. One that is cut off from its peers still opens feeds. The agent would go back to it every
// few minutes, and have no leader and no updates until it leaves again.
func (fd *feed) moveToPreferred(ctx context.Context, f *Forwarder, dc string) bool {
	servers, remote := f.feeds.servers(dc)
	preferred := f.balancer.preferred(servers)
	if preferred == "" || preferred == fd.server || !f.balancer.healthy(preferred) {
		return false
	}
	if !f.knowsLeader(ctx, remote, preferred) {
		return false
	}

	fd.move()
	return true
}

// knowsLeader reports whether a server of a datacenter answers, and leads or names a leader.
func (f *Forwarder) knowsLeader(ctx context.Context, dc, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()

	r, err := f.askIndex(ctx, dc, addr, indexParams(catalog.Default))
	if err != nil {
		return false
	}
	if r.Effect == effectNotLeader {
		return r.Leader != ""
	}
	return r.Code == ""
}

// feedSource is a set of servers that may offer a feed.
type feedSource struct {
	servers []string
	first   string // the one to try before the others, or ""
	dc      string // their datacenter; "" is the local one
	viaPeer bool   // they are local peers that follow the remote datacenter
}

// openFirst opens the feed at the first server of a source that offers it.
func (c *feedClient) openFirst(ctx context.Context, src feedSource, dc string, since uint64, copied bool) (io.ReadCloser, error) {
	err := catalog.Errorf(catalog.Unavailable, "no server is known")
	ordered := c.f.withCutOffLast(c.f.balancer.order(src.servers))
	if i := slices.Index(ordered, src.first); i > 0 {
		ordered = withFirst(ordered, i)
	}
	for n, addr := range ordered {
		if ctx.Err() != nil {
			break
		}
		if n > 0 {
			c.f.cfg.Metrics.Retried("feed")
		}
		opened, failed := c.open(ctx, src, addr, dc, since, copied)
		if failed == nil {
			c.mu.Lock()
			c.followed[dc] = opened
			c.mu.Unlock()
			return opened, nil
		}
		// A server that is down must not hide what is wrong with the others, and none may hide a refusal.
		if n == 0 || (!IsUnreachable(failed) && !errors.Is(err, view.ErrTokenRefused)) {
			err = failed
		}
		c.noteFailure(ctx, failed)
		if !src.viaPeer { // a peer that lacks the remote feed is still healthy
			c.f.balancer.fail(addr)
		}
	}
	return nil, err
}

// isDirect reports whether this server follows a datacenter at that datacenter's own servers.
func (c *feedClient) isDirect(dc string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	fd := c.followed[dc]
	return fd != nil && !fd.viaPeer
}

// Refollow reopens the feed of a datacenter. Call it when the current server must no longer be followed.
func (f *Forwarder) Refollow(dc string) { f.feeds.refollow(dc) }

func (c *feedClient) refollow(dc string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if fd := c.followed[dc]; fd != nil {
		fd.move()
	}
}

// moveToDirect ends a feed that comes through a peer, once one of the remote datacenter's own servers answers.
func (fd *feed) moveToDirect(ctx context.Context, f *Forwarder, dc string) bool {
	servers, remote := f.feeds.servers(dc)
	for _, addr := range f.balancer.order(servers) {
		if f.reachable(ctx, remote, addr) {
			f.remoteBreaker.record(dc, true)
			fd.move()
			return true
		}
	}
	return false
}

// peekIndex is where a Peek asks its feed to start. It is beyond all changes, so that no rows are sent.
const peekIndex = math.MaxInt64

// peekTimeout limits one Peek.
const peekTimeout = 2 * time.Second

// Greeting is a server's description of its catalog.
type Greeting = view.Greeting

// Peek asks a server of another datacenter which catalog it holds. It reads the start of an empty feed.
func (f *Forwarder) Peek(ctx context.Context, dc, addr string) (Greeting, error) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	params := url.Values{"dc": {dc}, "since": {strconv.FormatUint(peekIndex, 10)}}
	resp, err := f.roundTrip(ctx, dc, addr, query{path: pathFeed, params: params})
	if err != nil {
		return Greeting{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Greeting{}, fmt.Errorf("ask %s: %w", addr, responseError(resp))
	}
	g, err := view.Greet(resp.Body)
	if err != nil {
		return g, fmt.Errorf("ask %s: %w", addr, err)
	}
	return g, nil
}

// reachable reports whether a server of a datacenter answers.
func (f *Forwarder) reachable(ctx context.Context, dc, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	resp, err := f.roundTrip(ctx, dc, addr, query{path: pathPeers})
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (f *Forwarder) roundTrip(ctx context.Context, dc, addr string, q query) (*http.Response, error) {
	req, err := f.newRequest(ctx, dc, addr, q)
	if err != nil {
		return nil, err
	}
	resp, err := f.conns.forRequests(dc).RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w", addr, err)
	}
	return resp, nil
}
