//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/view"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/contrib/cluster/fleet"
)

const (
	maxPeers = 50_000
	// maxActive is how many peers have checks that change.
	maxActive = 500
	// groupSize is how many peers join gossip through one exchange with the server. If each did so, each would store
	// all members, which takes 7 GB for 1,000.
	groupSize  = 50
	gossipPort = 8301
)

// crowd is all simulated clients.
type crowd struct {
	net    string // first two octets of the addresses
	server string // host:port of the server port
	peers  []*peer
	// hub has no services. It follows the catalog for all peers, and relays their gossip.
	hub  *peer
	copy *view.View

	feeds   atomic.Int64 // opened so far
	marker  atomic.Pointer[marker]
	stop    context.CancelFunc
	running sync.WaitGroup
}

// marker is a change that all peers must receive.
type marker struct {
	text       []byte // occurs only in that change
	missing    atomic.Int64
	everywhere chan time.Time
}

// address returns the address of a peer. -1 is the hub.
func (c *crowd) address(n int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("%s.%d.%d", c.net, 2+(n+1)/250, 1+(n+1)%250))
}

func (c *crowd) active() []*peer { return c.peers[:min(len(c.peers), maxActive)] }

// start registers the peers, opens their feeds, and joins them to gossip. Call close also after an error.
//
// The registrations come first, because one machine cannot send each of them to thousands of followers.
func (c *crowd) start(ctx context.Context, size int, server, client *fleet.Agent) (err error) {
	ctx, c.stop = context.WithCancel(ctx)
	if err := c.startCopy(ctx); err != nil {
		return err
	}
	for n := range size {
		p, err := c.newPeer(n)
		if err != nil {
			return err
		}
		c.peers = append(c.peers, p)
	}
	var registering errgroup.Group
	registering.SetLimit(32)
	for _, p := range c.peers {
		registering.Go(func() error { return p.register(ctx) })
	}
	if err := registering.Wait(); err != nil {
		return fmt.Errorf("register: %w", err)
	}
	if err := c.join(ctx, server, client); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if err := fleet.Await(ctx, func(context.Context) error { return c.checkNodes() }); err != nil {
		return err
	}
	for _, p := range c.active() {
		p.activate(ctx)
	}
	return fleet.Await(ctx, func(context.Context) error { return c.checkFeeds(time.Now().Add(-time.Second)) })
}

// startCopy starts the copy of the catalog that the peers share.
func (c *crowd) startCopy(ctx context.Context) (err error) {
	c.hub = &peer{crowd: c, ip: c.address(-1), node: catalog.Node{ID: "00000000-0000-4000-8000-000000000001", Name: "hub", Address: c.address(-1).String()}}
	c.hub.connect()
	c.copy, err = view.New(view.Config{Logger: slog.New(slog.DiscardHandler), Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
		return c.hub.forwarder.Feed(ctx, datacenter, since, copied)
	}})
	if err == nil {
		c.running.Go(func() { c.copy.Run(ctx) })
	}
	return err
}

// join gives all peers a feed, and makes them members of the server's pool.
//
// On average, an agent receives as much gossip as it sends. So the peers send what is meant for each other to the hub,
// which knows all members, and the hub sends what it would pass on to the real agents.
func (c *crowd) join(ctx context.Context, server, client *fleet.Agent) error {
	agents := []string{gossipAddr(server.IP), gossipAddr(client.IP)}
	meet := func(p *peer, ip string) error {
		return p.pool.JoinForever(ctx, func() []string { return []string{gossipAddr(ip)} }, time.Second, 10)
	}
	for group := range slices.Chunk(c.peers, groupSize) {
		for i, p := range group {
			p.connect()
			c.running.Go(func() { p.follow(ctx) })
			if err := p.startPool(agents, []string{gossipAddr(c.hub.node.Address)}, time.Hour); err != nil {
				return err
			}
			if i == 0 {
				continue
			}
			if err := meet(p, group[0].node.Address); err != nil {
				return err
			}
		}
		introduced := func(context.Context) error { // the contacted side of a join merges after its reply
			if n := len(group[0].pool.Members()); n < len(group) {
				return fmt.Errorf("%s knows %d of its group", group[0].node.Name, n)
			}
			return nil
		}
		if err := errors.Join(fleet.Await(ctx, introduced), meet(group[0], server.IP)); err != nil {
			return err
		}
	}
	if err := c.hub.startPool(agents, agents, 0); err != nil {
		return err
	}
	return meet(c.hub, server.IP)
}

func gossipAddr(ip string) string { return fmt.Sprintf("%s:%d", ip, gossipPort) }

// startPool starts the peer's gossip. It answers probes but sends none, because its packets reach no other peer.
func (p *peer) startPool(agents, instead []string, gossipInterval time.Duration) error {
	bind := netip.AddrPortFrom(p.ip, gossipPort)
	sockets, err := gossip.Listen(nil, bind, nil)
	if err != nil {
		return err
	}
	p.pool, err = gossip.New(gossip.Config{
		Name: p.node.Name, ID: p.node.ID, Datacenter: datacenter, Build: "0", Level: catalog.Level, Bind: bind,
		Tags:      map[string]string{api.TagACL: "off", leader.TagSynced: "1"},
		Timing:    gossip.Timing{ProbeInterval: time.Hour, GossipInterval: gossipInterval, SyncInterval: time.Hour},
		Transport: redirected{sockets, agents, instead},
	})
	if err != nil {
		return errors.Join(err, sockets.Shutdown())
	}
	return p.pool.Start()
}

// redirected is a transport whose packets for simulated peers go to other addresses instead.
type redirected struct {
	*gossip.Sockets
	agents, instead []string
}

// WriteTo implements gossip.Transport.
func (r redirected) WriteTo(packet []byte, to string) (sent time.Time, err error) {
	if slices.Contains(r.agents, to) {
		return r.Sockets.WriteTo(packet, to)
	}
	for _, to := range r.instead {
		if sent, err = r.Sockets.WriteTo(packet, to); err != nil {
			break
		}
	}
	return sent, err
}

// checkNodes returns nil if the leader has found all peers alive.
func (c *crowd) checkNodes() error {
	snap := c.copy.State().Snapshot()
	for _, p := range slices.Backward(c.peers) {
		if alive := snap.Check(p.node.Name, catalog.SerfHealth); alive == nil || alive.Status != catalog.Passing {
			return fmt.Errorf("the catalog does not list %s as alive: its check is %+v", p.node.Name, alive)
		}
	}
	return nil
}

// checkFeeds returns nil if all peers have had a heartbeat since a time.
func (c *crowd) checkFeeds(since time.Time) error {
	for _, p := range c.peers {
		if p.heardAt.Load() < since.UnixNano() {
			return fmt.Errorf("%s has no feed", p.node.Name)
		}
	}
	return nil
}

// checkStatus returns nil if the catalog has a status for all instances of fragile.
func (c *crowd) checkStatus(want catalog.Status) error {
	snap := c.copy.State().Snapshot()
	for _, p := range c.active() {
		if check := snap.Check(p.node.Name, fragile); check == nil || check.Status != want {
			return fmt.Errorf("the check of %s is not %s in the catalog", p.node.Name, want)
		}
	}
	return nil
}

// reportAll sets the status of all instances of fragile. It takes a millisecond for each, because all their announcements
// pass the hub's one socket.
func (c *crowd) reportAll(status catalog.Status) (err error) {
	for _, p := range c.active() {
		time.Sleep(time.Millisecond)
		err = errors.Join(err, p.report(status))
	}
	return err
}

// close closes all peers concurrently, because each may wait for a ping.
func (c *crowd) close() error {
	c.stop()
	c.running.Wait()
	var closing errgroup.Group
	for _, p := range append(c.peers, c.hub) {
		closing.Go(p.disconnect)
		if p.pool != nil {
			closing.Go(p.pool.Close)
		}
	}
	return closing.Wait()
}
