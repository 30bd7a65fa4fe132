// Package pathmtu remembers the UDP size limit of the few networks whose path MTU is too small for a reply.
package pathmtu

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

const (
	// lifetime is how long a limit is remembered, because paths change (RFC 1191 section 6.3).
	lifetime = 10 * time.Minute
	// maxNetworks limits the table. When it is full, it starts empty again.
	maxNetworks = 1024
)

// Paths holds the size limits by network. Every reply reads it and it is nearly always empty, so it is copied on write
// and nil while empty.
type Paths struct {
	mu    sync.Mutex
	known atomic.Pointer[map[netip.Prefix]limit]
}

type limit struct {
	octets int // largest UDP payload
	until  time.Time
}

// Any reports whether any limit was learned.
func (p *Paths) Any() bool { return p.known.Load() != nil }

// Limit returns size, or the client's limit if that is lower.
func (p *Paths) Limit(client netip.Addr, size int, now time.Time) int {
	known := p.known.Load()
	if known == nil {
		return size
	}
	l, ok := (*known)[network(client)]
	if !ok || now.After(l.until) {
		return size
	}
	return min(size, l.octets)
}

// Learn records that a message of size bytes to a client was too large, and returns the new limit.
func (p *Paths) Learn(client netip.Addr, size int, now time.Time) int {
	headers := 20 + 8
	if client.Unmap().Is6() {
		headers = 40 + 8
	}
	octets := min(mtu(client), dns.MaxMsgSize) - headers
	if octets <= 0 || octets >= size {
		octets = dns.MinMsgSize // the kernel does not know the MTU
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next := map[netip.Prefix]limit{}
	if known := p.known.Load(); known != nil && len(*known) < maxNetworks {
		for key, l := range *known {
			if now.Before(l.until) {
				next[key] = l
			}
		}
	}
	next[network(client)] = limit{octets, now.Add(lifetime)}
	p.known.Store(&next)
	return octets
}

// network returns a client's /24, or its /56 for IPv6.
func network(client netip.Addr) netip.Prefix {
	client = client.Unmap()
	bits := 56
	if client.Is4() {
		bits = 24
	}
	p, _ := client.Prefix(bits) // cannot fail: the length is valid
	return p
}
