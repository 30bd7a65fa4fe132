package rpc

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"
)

// avoidFor is how long a failed server is tried last.
const avoidFor = 10 * time.Second

// balancer orders servers by rendezvous hashing. Each agent has a preferred server, and the agents of a failed server
// spread over all others.
type balancer struct {
	node string // this agent's ID

	mu     sync.Mutex
	failed map[string]time.Time
}

func newBalancer(node string) *balancer { return &balancer{node: node, failed: map[string]time.Time{}} }

// order returns the servers in the order in which to try them. Recently failed ones come last, the oldest failure
// first.
func (s *balancer) order(servers []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.failed, func(_ string, at time.Time) bool { return time.Since(at) >= avoidFor })
	out := slices.Clone(servers)
	slices.SortFunc(out, func(a, b string) int {
		return cmp.Or(s.failed[a].Compare(s.failed[b]), cmp.Compare(s.weight(a), s.weight(b)))
	})
	return slices.Compact(out)
}

// preferred returns the first server of order, ignoring failures. It returns "" for an empty list.
func (s *balancer) preferred(servers []string) string {
	if len(servers) == 0 {
		return ""
	}
	return slices.MinFunc(servers, func(a, b string) int { return cmp.Compare(s.weight(a), s.weight(b)) })
}

func (s *balancer) fail(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[addr] = time.Now()
}

// healthy reports whether a server has not failed recently.
func (s *balancer) healthy(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.failed[addr]
	return !ok || time.Since(at) >= avoidFor
}

func (s *balancer) weight(addr string) uint64 {
	sum := sha256.Sum256([]byte(s.node + "\x00" + addr))
	return binary.BigEndian.Uint64(sum[:])
}

// breaker is a circuit breaker per destination. While it is open, requests for that destination go through another
// server.
type breaker struct {
	mu       sync.Mutex
	failedAt map[string]time.Time
}

func newBreaker() *breaker { return &breaker{failedAt: map[string]time.Time{}} }

// allow reports whether to contact a destination directly. After a failure it refuses for avoidFor, and then allows one
// trial per second.
func (d *breaker) allow(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, lost := d.failedAt[addr]
	switch {
	case !lost:
		return true
	case time.Since(at) < avoidFor:
		return false
	}
	d.failedAt[addr] = time.Now().Add(connectTimeout - avoidFor) // other requests wait for the result of this trial
	return true
}

// failing reports whether a destination has not answered since its last failure.
func (d *breaker) failing(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, lost := d.failedAt[addr]
	return lost
}

// record stores whether a destination answered.
func (d *breaker) record(addr string, answered bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if answered {
		delete(d.failedAt, addr)
		return
	}
	now := time.Now()
	d.failedAt[addr] = now
	for other, at := range d.failedAt {
		if now.Sub(at) > 10*avoidFor { // no longer in use
			delete(d.failedAt, other)
		}
	}
}
