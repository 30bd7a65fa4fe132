package dns

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/dns/ratelimit"
	"muster/metrics"
)

// fillParams sets the per-client reply parameters, except for text and seed. It takes a pointer because returning the
// struct causes a store-forwarding stall.
func (c *Cache) fillParams(to *replyParams, client netip.Addr) {
	to.limit, to.serial, to.recursion = dns.MaxMsgSize, c.serial, c.set.offersRecursion(client)
	to.markTC = c.udp && (c.set.cfg.EnableTruncate || c.wantsSignatures())
	if c.udp {
		to.limit = c.query.edns.UDPLimit()
		if c.pathLimits {
			to.limit = c.h.paths.Limit(client, to.limit, c.now)
		}
	}
}

// raiseLimit raises the size limit if the client may get an oversized UDP reply, and reports whether it did.
func (c *Cache) raiseLimit(to *replyParams, client netip.Addr) bool {
	if !c.udp || c.query.edns.Size <= UDPSize {
		return false
	}
	most := c.h.paths.Limit(client, c.set.udpSize(c.query.edns, client), c.now)
	if most <= UDPSize {
		return false
	}
	to.limit = most
	return true
}

// answerLarge finishes Answer in a buffer that fits any reply.
func (c *Cache) answerLarge(msg []byte, n int, resp *packedResponse, path metrics.Path, to *replyParams, client netip.Addr) (size int, ok bool) {
	if c.large == nil {
		c.large = make([]byte, dns.MaxMsgSize)
	}
	copy(c.large, msg[:n])
	if size = resp.write(c.large, &c.query, to, &c.picker); size == 0 {
		return 0, false
	}
	if size = c.rateLimit(c.large, size, resp.rcode(), client); size > 0 {
		c.count(path, c.large, resp, client)
	}
	if size <= UDPSize {
		copy(msg, c.large[:size])
	}
	return size, true
}

// Reply returns the reply that the last call of Answer wrote, given the same msg and the size it returned. A UDP reply
// over 1232 bytes is in the cache's own buffer, and is valid until the next call of Answer.
func (c *Cache) Reply(msg []byte, size int) []byte {
	if c.udp && size > UDPSize {
		return c.large[:size]
	}
	return msg[:size]
}

// rateLimit applies the rate limit to the reply in msg[:n], and returns the size of what is to be sent.
func (c *Cache) rateLimit(msg []byte, n, rcode int, client netip.Addr) int {
	class := ratelimit.ClassOf(rcode)
	switch c.set.rate.Allow(client, class, n, c.now) {
	case ratelimit.Drop:
		c.h.metrics.Limited(rateNames[class], metrics.Withheld)
		return 0
	case ratelimit.Truncate:
		c.h.metrics.Limited(rateNames[class], metrics.Truncated)
		e := &c.query.edns
		// The reply has the query's ID, flags and question at the same offsets, so it can stand in for the query.
		return len(appendSlip(msg[:0], msg, c.query.end(), slip{
			rcode: rcode, ra: c.set.offersRecursion(client), edns: e.Present, do: e.DO,
		}))
	}
	return n
}

// count updates the metrics and the query log for a query that the cache answered.
func (c *Cache) count(path metrics.Path, msg []byte, resp *packedResponse, client netip.Addr) {
	if path == metrics.Hit {
		c.tally.Count(resp.cell)
	} else {
		c.h.metrics.Query(path, dns.TypeToString[c.query.qtype], RcodeName(resp.rcode()), time.Since(c.now))
	}
	c.log(path, msg, client, resp.rcode(), &resp.reason)
}

// log writes a sample of the queries to the query log. msg is the reply.
func (c *Cache) log(path metrics.Path, msg []byte, client netip.Addr, rcode int, why *Reason) {
	if c.set.cfg.QueryLog > 0 && c.set.sampled(c.h.rng) {
		name, _, _ := dns.UnpackDomainName(msg, HeaderSize) // in the client's case; already validated
		q := &query{question: dns.Question{Name: name, Qtype: c.query.qtype, Qclass: dns.ClassINET}}
		c.h.logQuery(client, path, q, reply{rcode: rcode, reason: *why}, time.Since(c.now))
	}
}
