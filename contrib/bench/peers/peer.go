//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/local"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/overlay"
	"muster/consensus/rpc"
	"muster/consensus/transport"
)

const (
	datacenter = "dc1"
	// fragile is the service whose checks change. Each active peer has one instance of it.
	fragile          = "fragile"
	servicesEachPeer = 5
)

// peer is a simulated client.
type peer struct {
	*crowd
	node      catalog.Node
	ip        netip.Addr
	store     *local.Store
	dialer    *transport.Dialer
	forwarder *rpc.Forwarder
	pool      *gossip.Pool

	heardAt atomic.Int64 // when its last heartbeat arrived, in Unix nanoseconds
}

// newPeer returns a peer with its registrations. It has not connected yet.
func (c *crowd) newPeer(n int) (p *peer, err error) {
	p = &peer{crowd: c, ip: c.address(n)}
	p.node = catalog.Node{ID: uuid.New().String(), Name: fmt.Sprint("peer", n), Address: p.ip.String(), Datacenter: datacenter}
	if p.store, err = local.New(local.Config{Node: func() catalog.Node { return p.node }}); err != nil {
		return nil, err
	}
	services := make([]catalog.ServiceDefinition, servicesEachPeer)
	for i := range services {
		name := fmt.Sprint("service", (n*servicesEachPeer+i)%1000)
		if i == 0 && n < maxActive {
			name = fragile
		}
		services[i] = catalog.ServiceDefinition{Name: name, Port: 9000 + i, Check: &catalog.CheckDefinition{ID: name, TTL: time.Hour, Status: catalog.Passing}}
	}
	_, err = p.store.LoadConfig(services, nil)
	return p, err
}

// connect gives the peer its RPC client.
func (p *peer) connect() {
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: p.ip.AsSlice()}}
	p.dialer = transport.NewDialer(transport.Config{Dial: from.DialContext})
	p.forwarder = rpc.NewForwarder(rpc.ForwarderConfig{
		Node: p.node.ID, Name: p.node.Name, GossipIP: p.node.Address, Datacenter: datacenter, Dial: p.dialer.DialContext,
		State:   func() *state.State { return p.copy.State() },
		Servers: func() []string { return []string{p.server} },
		Leader:  func() (string, <-chan struct{}) { return p.server, nil },
	})
}

func (p *peer) disconnect() error {
	if p.forwarder == nil {
		return nil
	}
	return errors.Join(p.forwarder.Close(), p.dialer.Close())
}

// register writes the peer's rows once. It closes its connection afterwards, as an idle agent does.
func (p *peer) register(ctx context.Context) error {
	var rows command.Batch
	for _, i := range p.store.Instances() {
		rows.Commands = append(rows.Commands, &command.Register{Node: p.node, Instance: i, Checks: p.store.ChecksOf(i.ID)})
	}
	p.connect()
	res, err := p.forwarder.Apply(ctx, &rows)
	for _, part := range res.Batch {
		err = errors.Join(err, part.Err)
	}
	return errors.Join(err, p.disconnect())
}

// activate runs an agent's own sync and announcements, for a peer whose checks change.
func (p *peer) activate(ctx context.Context) {
	snapshot := p.copy.State().Snapshot
	syncer := local.NewSyncer(local.SyncConfig{Store: p.store, Applier: p.forwarder, Snapshot: snapshot, Agents: func() int { return len(p.peers) }})
	keeper := overlay.NewKeeper(overlay.Config{
		Node: p.node.Name, ID: p.node.ID, Store: p.store, Changes: p.store.Follow(), Gossip: p.pool, Copy: p.copy,
		Overlay: state.NewOverlay(p.copy.State()), Logger: slog.New(slog.DiscardHandler),
	})
	p.running.Go(func() { syncer.Run(ctx) })
	p.running.Go(func() { keeper.Run(ctx) })
}

// report sets the status of an active peer's instance of fragile.
func (p *peer) report(status catalog.Status) error {
	return p.store.Report(fragile, health.Result{Status: status, Output: "dial tcp: " + string(status), Seen: time.Now()})
}

// The times of a follower in package view.
const (
	feedSilence = 1500 * time.Millisecond
	stableFeed  = 2 * time.Second
)

// follow reads feeds until ctx ends, with the retries of a real client. It starts each at the index of the shared copy.
func (p *peer) follow(ctx context.Context) {
	backoff := wait.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}
	for ctx.Err() == nil {
		began := time.Now()
		if feed, err := p.forwarder.Feed(ctx, datacenter, p.copy.State().Applied(), false); err == nil {
			p.feeds.Add(1)
			p.skim(feed)
		}
		if time.Since(began) >= stableFeed {
			backoff.Reset()
		} else {
			_ = wait.Sleep(ctx, backoff.Next()) // the loop checks ctx
		}
	}
}

// The format of a feed; see catalog/view/DESIGN.md.
const (
	magicBytes, headBytes               = 13, 9
	kindStatus, kindChanges, kindDigest = 1, 5, 11
)

// skim reads a feed until it fails, and closes it. It acknowledges heartbeats and looks for the marker, but applies nothing.
func (p *peer) skim(feed io.ReadCloser) {
	end := func() { _ = feed.Close() } // the read fails
	defer end()
	silent := time.AfterFunc(feedSilence, end)
	defer silent.Stop()
	in, head, payload := bufio.NewReaderSize(feed, 8<<10), make([]byte, headBytes), new(bytes.Buffer)
	if _, err := in.Discard(magicBytes); err != nil {
		return
	}
	for {
		if _, err := io.ReadFull(in, head); err != nil {
			return
		}
		payload.Reset()
		if _, err := io.CopyN(payload, in, int64(binary.BigEndian.Uint32(head[1:]))); err != nil {
			return
		}
		silent.Reset(feedSilence)
		switch head[0] {
		case kindStatus, kindDigest:
			feed.(interface{ Answer() }).Answer()
			p.heardAt.Store(time.Now().UnixNano())
		case kindChanges:
			if m := p.marker.Load(); m != nil && bytes.Contains(payload.Bytes(), m.text) && m.missing.Add(-1) == 0 {
				m.everywhere <- time.Now()
			}
		}
	}
}
