//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/rpc"
	"muster/consensus/transport"
	"muster/contrib/cluster/fleet"
	"muster/contrib/percentile"
)

const (
	// The number of check changes during the measurement, and the pause between them.
	changes, changeEvery = 100, 50 * time.Millisecond
	// indexAt is the offset of the first index in a feed.
	indexAt = 13 + 9 + 8
)

// swarm is a set of simulated clients. Each opens a feed like a client agent, and discards the data.
type swarm struct {
	all     []*follower
	ctx     context.Context
	end     context.CancelFunc
	running sync.WaitGroup
	change  atomic.Pointer[change]
}

// change is a catalog change that all followers must receive.
type change struct {
	marker []byte // unique bytes in its command
	began  time.Time
	mu     sync.Mutex
	took   []time.Duration
}

type follower struct {
	swarm     *swarm
	dialer    *transport.Dialer
	forwarder *rpc.Forwarder
	server    atomic.Pointer[string] // address of its feed's server, or nil
	since     uint64
}

// startSwarm starts n followers, each with its own address.
func startSwarm(ctx context.Context, c *fleet.Cluster, o options, n int) (*swarm, error) {
	var servers []string
	for _, s := range c.Servers() {
		servers = append(servers, s.IP+":8300")
	}
	w := &swarm{}
	w.ctx, w.end = context.WithCancel(ctx)
	for i := range n {
		from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(fmt.Sprintf("%s.%d.%d", o.net, 100+i/250, 1+i%250))}}
		f := &follower{swarm: w, dialer: transport.NewDialer(transport.Config{Dial: from.DialContext})}
		st := state.New()
		f.forwarder = rpc.NewForwarder(rpc.ForwarderConfig{
			Node: fmt.Sprint("follower", i), Name: fmt.Sprint("follower", i), Datacenter: "dc1",
			State: func() *state.State { return st }, Dial: f.dialer.DialContext, Servers: func() []string { return servers },
		})
		w.all = append(w.all, f)
		w.running.Go(f.follow)
	}
	return w, fleet.Await(ctx, func(context.Context) error { return w.checkFeeds("") })
}

// checkFeeds returns nil if every follower has a feed from a server other than the named one.
func (w *swarm) checkFeeds(except string) error {
	for i, f := range w.all {
		if s := f.server.Load(); s == nil || *s == except {
			return fmt.Errorf("follower %d has no feed", i)
		}
	}
	return nil
}

func (w *swarm) close() error {
	w.end()
	var err error
	for _, f := range w.all {
		err = errors.Join(err, f.forwarder.Close(), f.dialer.Close())
	}
	w.running.Wait()
	return err
}

// follow reads the feed, and reopens it when it ends.
func (f *follower) follow() {
	for f.swarm.ctx.Err() == nil {
		body, err := f.forwarder.Feed(f.swarm.ctx, "", f.since, false)
		if err != nil {
			_ = wait.Sleep(f.swarm.ctx, 50*time.Millisecond)
			continue
		}
		server := body.(interface{ Server() string }).Server()
		f.server.Store(&server)
		f.read(body)
		f.server.Store(nil)
		_ = body.Close()
	}
}

// read reads a feed to its end.
func (f *follower) read(body io.Reader) {
	head, buf, seen := make([]byte, indexAt+8), make([]byte, 16<<10), (*change)(nil)
	if _, err := io.ReadFull(body, head); err != nil {
		return
	}
	f.since = binary.BigEndian.Uint64(head[indexAt:])
	for {
		n, err := body.Read(buf)
		if c := f.swarm.change.Load(); c != nil && c != seen && bytes.Contains(buf[:n], c.marker) {
			seen = c
			c.arrived()
		}
		if err != nil {
			return
		}
	}
}

func (c *change) arrived() {
	took := time.Since(c.began)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.took = append(c.took, took)
}

// following holds the measurements with many followers.
type following struct {
	P50   float64 `json:"change_p50_ms"`
	P99   float64 `json:"change_p99_ms"`
	CPU   float64 `json:"cpu_us_per_change_and_follower"` // of the servers
	Moved float64 `json:"moved_s"`                        // from a server's death until the last follower has a new feed
	Grown float64 `json:"grown"`                          // memory of the other servers after the death, relative to before
}

// watchFollowers measures changes and the death of a server with many followers.
func watchFollowers(ctx context.Context, o options, s *subject) (err error) {
	w, err := startSwarm(ctx, s.cluster, o, o.followers)
	defer func() { err = errors.Join(err, w.close()) }()
	if err != nil {
		return err
	}
	if err := wait.Sleep(ctx, 2*time.Second); err != nil {
		return err
	}
	if err := w.measureChanges(ctx, s); err != nil {
		return err
	}
	return w.measureDeath(ctx, s)
}

func (w *swarm) measureChanges(ctx context.Context, s *subject) error {
	leader, err := s.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	before, err := cpuOf(s.cluster.Servers())
	if err != nil {
		return err
	}
	var took []time.Duration
	for i := range changes {
		c := &change{marker: fmt.Appendf(nil, "mark-%06d-", i), began: time.Now()}
		w.change.Store(c)
		body := map[string]any{"Node": "marked", "Address": "10.0.0.1", "Check": map[string]any{"Name": "mark", "Status": "passing", "Output": string(c.marker)}}
		if err := s.cluster.Call(ctx, leader, "PUT", "/v1/catalog/register", body, nil); err != nil {
			return err
		}
		if err := fleet.Await(ctx, func(context.Context) error {
			c.mu.Lock()
			defer c.mu.Unlock()
			if len(c.took) < len(w.all) {
				return fmt.Errorf("a change has reached %d of %d followers", len(c.took), len(w.all))
			}
			return nil
		}); err != nil {
			return err
		}
		took = append(took, c.took...)
		if err := wait.Sleep(ctx, changeEvery); err != nil {
			return err
		}
	}
	after, err := cpuOf(s.cluster.Servers())
	if err != nil {
		return err
	}
	slices.Sort(took)
	f := &s.results.Following
	f.P50, f.P99 = percentile.Of(took, 50).Seconds()*1e3, percentile.Of(took, 99).Seconds()*1e3
	f.CPU = (after - before).Seconds() * 1e6 / float64(changes*len(w.all))
	return nil
}

// measureDeath kills a server that is not the leader.
func (w *swarm) measureDeath(ctx context.Context, s *subject) error {
	leader, err := s.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	var victim *fleet.Agent
	memory := map[*fleet.Agent]int{}
	for _, a := range s.cluster.Servers() {
		if victim == nil && a != leader {
			victim = a
			continue
		}
		u, err := readUsage(a.PID())
		if err != nil {
			return err
		}
		memory[a] = u.anon
	}
	began := time.Now()
	if err := victim.Stop(syscall.SIGKILL); err != nil {
		return err
	}
	if err := fleet.Await(ctx, func(context.Context) error { return w.checkFeeds(victim.IP + ":8300") }); err != nil {
		return err
	}
	f := &s.results.Following
	f.Moved = time.Since(began).Seconds()
	for range 20 {
		for a, before := range memory {
			u, err := readUsage(a.PID())
			if err != nil {
				return err
			}
			f.Grown = max(f.Grown, float64(u.anon)/float64(before))
		}
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func cpuOf(agents []*fleet.Agent) (sum time.Duration, err error) {
	for _, a := range agents {
		u, err := readUsage(a.PID())
		if err != nil {
			return 0, err
		}
		sum += u.cpu
	}
	return sum, nil
}
