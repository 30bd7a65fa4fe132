//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/api"
	"muster/catalog/pkg/wait"
	"muster/catalog/stats"
)

const servers, clients = 3, 8

// layout says which cluster an event needs.
type layout struct {
	clients    int
	answerSize int                  // of a complete answer; 0 means that it has all clients
	slow       bool                 // it has slow cables
	configure  func(h *host, n int) // changes the host with a number; may be nil
}

// cluster is the hosts of one event. After the first error, its methods do nothing that takes time.
type cluster struct {
	ctx                   context.Context
	fail                  context.CancelCauseFunc
	bridge                *bridge
	all, servers, clients []*host
	watching              sync.WaitGroup
	vanished              []*host
	answerSize            int // the addresses in a complete answer for web
}

func (c *cluster) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

func (c *cluster) sleep(d time.Duration) { _ = wait.Sleep(c.ctx, d) }

// await waits until a condition holds.
func (c *cluster) await(what string, holds func() bool) {
	for end := time.Now().Add(time.Minute); c.ctx.Err() == nil && !holds(); c.sleep(queryInterval) {
		if time.Now().After(end) {
			c.fail(errors.New("timed out waiting for " + what))
		}
	}
}

// start creates the hosts, and waits until all answers are complete and each client has its lock.
func (c *cluster) start(o *options, dir string, l layout) (err error) {
	if c.bridge, err = newBridge(); err != nil {
		return err
	}
	for n := 1; n <= servers+l.clients; n++ {
		h := &host{name: fmt.Sprint("c", n-servers), addr: netip.AddrFrom4([4]byte{10, 77, 0, byte(n)}), server: n <= servers}
		if h.server {
			h.name = fmt.Sprint("s", n)
		}
		program := o.programOf(n, h.server)
		h.otherRelease = program != o.muster
		h.configure(program, filepath.Join(dir, h.name))
		if l.configure != nil {
			l.configure(h, n)
		}
		if h.ns, err = newNamespace(); err != nil {
			return err
		}
		c.all = append(c.all, h)
		if err := errors.Join(c.bridge.plug(h, l.slow), h.ns.do(func() (err error) {
			h.dns, err = net.Dial("udp", "127.0.0.1:8600")
			return err
		})); err != nil {
			return err
		}
		c.watching.Go(func() { h.watch(c.ctx) })
	}
	c.servers, c.clients = c.all[:servers], c.all[servers:]
	c.answerSize = cmp.Or(l.answerSize, l.clients)
	c.boot(c.servers...)
	c.leader() // otherwise all clients follow the server that is ready first
	c.boot(c.clients...)
	c.awaitComplete()
	for _, h := range c.clients {
		c.await("a lock", func() bool {
			if h.session == "" { // an attempt that has timed out may hold the lock, and a new session would never get it
				session, _ := call[struct{ ID string }](h, http.MethodPut, "/v1/session/create", "")
				h.session = session.ID
				return false
			}

			held, _ := call[bool](h, http.MethodPut, "/v1/kv/lock/"+h.name+"?acquire="+h.session, "")
			return held
		})
	}
	c.await("all members to know each other", func() bool {
		return !slices.ContainsFunc(c.all, func(h *host) bool {
			members, _ := call[[]api.AgentMember](h, http.MethodGet, "/v1/agent/members", "")
			return len(members) < len(c.all)
		})
	})
	c.sleep(3 * time.Second)
	return context.Cause(c.ctx)
}

func (c *cluster) awaitComplete() {
	c.await("complete answers", func() bool {
		return !slices.ContainsFunc(c.all, func(h *host) bool {
			recent := h.answersSince(time.Now().Add(-4 * queryInterval))
			return len(recent) == 0 || len(recent[len(recent)-1].addrs) < c.answerSize
		})
	})
}

func (c *cluster) close() {
	c.fail(nil)
	c.watching.Wait()
	for _, h := range c.all {
		h.killAgent()
		h.stopBackend()
		if h.dns != nil {
			_ = h.dns.Close()
		}
		_ = h.ns.file.Close()
	}
	if c.bridge != nil {
		c.bridge.close()
	}
}

func (c *cluster) boot(hosts ...*host) {
	for _, h := range hosts {
		if !h.server {
			c.check(h.startBackend())
		}
		c.check(h.startAgent())
	}
}

func (c *cluster) leader() *host {
	at := 0
	c.await("a leader", func() bool {
		at = slices.IndexFunc(c.servers, func(h *host) bool { return h.agent.Running() && h.stats().Flag(stats.IsLeader) })
		return at >= 0
	})
	return c.servers[max(at, 0)]
}

// followers returns the clients that a server feeds.
func (c *cluster) followers(server *host) []*host {
	return slices.DeleteFunc(slices.Clone(c.clients), func(h *host) bool { return h.stats().Text(stats.FeedServer) != server.addr.String()+":8300" })
}

// busiestFollower returns the server that feeds the most clients, apart from the leader.
func (c *cluster) busiestFollower() *host {
	return slices.MaxFunc(without(c.servers, c.leader()), func(a, b *host) int { return len(c.followers(a)) - len(c.followers(b)) })
}

func without(hosts []*host, these ...*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return slices.Contains(these, h) })
}

func ports(hosts []*host) string {
	names := make([]string, len(hosts))
	for i, h := range hosts {
		names[i] = h.name
	}
	return "{" + strings.Join(names, ",") + "}"
}

// cut drops the packets between two sets of hosts, and returns when that began.
func (c *cluster) cut(these, those []*host) time.Time {
	c.check(c.bridge.drop("iifname "+ports(these)+" oifname "+ports(those), "iifname "+ports(those)+" oifname "+ports(these)))
	return time.Now()
}

// heal ends all faults of the network.
func (c *cluster) heal() time.Time {
	c.check(c.bridge.heal())
	return time.Now()
}

// vanish takes the power from hosts. They close no connection.
func (c *cluster) vanish(hosts ...*host) time.Time {
	at := c.cut(hosts, c.all)
	for _, h := range hosts {
		h.killAgent()
		h.stopBackend()
	}
	c.vanished = append(c.vanished, hosts...)
	return at
}

// answered returns how long after a time the instances of some hosts were last in an answer.
func answered(dead []*host, since time.Time, observers []*host) (longest time.Duration) {
	for _, o := range observers {
		for _, a := range o.answersSince(since) {
			if slices.ContainsFunc(dead, func(h *host) bool { return slices.Contains(a.addrs, h.addr) }) {
				longest = max(longest, a.at.Sub(since))
			}
		}
	}
	return longest
}

// missing returns for how long after a time an observer's answers lacked the instance of some host.
func missing(healthy []*host, since time.Time, observers []*host) (longest time.Duration) {
	for _, o := range observers {
		var sum time.Duration
		for _, a := range o.answersSince(since) {
			if slices.ContainsFunc(healthy, func(h *host) bool { return !slices.Contains(a.addrs, h.addr) }) {
				sum += queryInterval
			}
		}
		longest = max(longest, sum)
	}
	return longest
}

// locksLost counts the lost locks of the hosts that have not vanished. It returns -1 if no server is left.
func (c *cluster) locksLost() (lost int) {
	if len(without(c.servers, c.vanished...)) == 0 {
		return -1
	}
	var locks []struct{ Session string }
	c.await("the list of locks", func() bool {
		var err error
		locks, err = call[[]struct{ Session string }](c.leader(), http.MethodGet, "/v1/kv/lock/?recurse", "")
		return err == nil
	})
	for _, h := range without(c.clients, c.vanished...) {
		if !slices.Contains(locks, struct{ Session string }{h.session}) {
			lost++
		}
	}
	return lost
}
