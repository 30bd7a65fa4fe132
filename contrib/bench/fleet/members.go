//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"runtime/debug"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/consensus/gossip"
	"muster/contrib/cluster/fleet"
)

// members are simulated agents that only gossip.
type members []*gossip.Pool

// joinTimeout limits the time until all agents know all members.
const joinTimeout = 5 * time.Minute

// measureAmong joins many members to each cluster, and then measures its clients. The members stay until they are
// closed.
func measureAmong(ctx context.Context, o options, all []*subject) (m members, err error) {
	debug.SetGCPercent(400) // each member stores all others
	for i, s := range all {
		servers := s.cluster.Servers()
		first := len(m)
		for n := range o.members {
			at := fmt.Sprintf("%s.%d.%d:8301", o.net, 150+50*i+n/250, 1+n%250)
			p, err := start(fmt.Sprint("member", n), at)
			if p != nil {
				m = append(m, p)
			}
			if err == nil {
				err = join(ctx, p, servers[n%len(servers)])
			}
			if err != nil {
				return m, fmt.Errorf("%s: %w", s.label, err)
			}
		}
		for n, p := range m[first:] { // The servers now know all members. A second join tells the early members about the late ones.
			if err := join(ctx, p, servers[n%len(servers)]); err != nil {
				return m, fmt.Errorf("%s: %w", s.label, err)
			}
		}
	}
	late, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for _, s := range all {
		for err := errors.New("not asked yet"); err != nil; err = s.checkMembers(late, o.members) {
			if wait.Sleep(late, time.Second) != nil {
				return m, fmt.Errorf("%s: %w", s.label, err)
			}
		}
	}
	costs := make([]map[*fleet.Agent]cost, len(all))
	if err := errors.Join(wait.Sleep(ctx, o.settle), sampleUsage(ctx, o.quiet, all, costs)); err != nil {
		return m, err
	}
	for i, s := range all {
		s.results.Among = mean(costs[i], s.cluster.Clients(), nil)
	}
	return m, nil
}

// start starts a member that has not joined yet.
func start(name, at string) (*gossip.Pool, error) {
	bind, err := netip.ParseAddrPort(at)
	if err != nil {
		return nil, err
	}
	p, err := gossip.New(gossip.Config{
		Name: name, ID: name, Datacenter: "dc1", Build: "0", Level: catalog.Level, Bind: bind,
		// Gossip between so many members on one machine would take too long. They learn the member list from the
		// servers instead.
		Timing: gossip.Timing{RetransmitMult: 1, GossipNodes: 1, GossipInterval: time.Hour},
	})
	if err != nil {
		return nil, err
	}
	return p, p.Start()
}

// join makes a member exchange its member list with a server.
func join(ctx context.Context, p *gossip.Pool, by *fleet.Agent) error {
	return p.JoinForever(ctx, func() []string { return []string{by.IP + ":8301"} }, time.Second, 0)
}

// checkMembers returns nil if every agent sees all members alive.
func (s *subject) checkMembers(ctx context.Context, members int) error {
	for _, a := range s.cluster.Agents {
		var known []struct{ Status int }
		if err := s.cluster.Call(ctx, a, "GET", "/v1/agent/members", nil, &known); err != nil {
			return err
		}
		alive := 0
		for _, k := range known {
			if k.Status == 1 {
				alive++
			}
		}
		if want := members + len(s.cluster.Agents); alive != want {
			return fmt.Errorf("%s knows %d live members of %d", a.Name, alive, want)
		}
	}
	return nil
}

// close closes all members concurrently.
func (m members) close() error {
	var closing sync.WaitGroup
	errs := make([]error, len(m))
	for i, p := range m {
		closing.Go(func() { errs[i] = p.Close() })
	}
	closing.Wait()
	return errors.Join(errs...)
}
