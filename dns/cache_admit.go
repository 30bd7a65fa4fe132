package dns

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/dns/ratelimit"
	"muster/metrics"
)

// circumstances fills in what of a client shows in its reply, but for text. Returned by value it would be copied
// while it is still being written, which the processor waits for.
func (c *cache) circumstances(to *replyTo, client netip.Addr) {
	to.limit, to.serial, to.recursion = dns.MaxMsgSize, c.serial, c.set.offersRecursion(client)
	to.markTC = c.udp && (c.set.cfg.EnableTruncate || c.signs())
	if c.udp {
		to.limit = c.plain.edns.udpSize()
		if c.narrow {
			to.limit = c.h.paths.Limit(client, to.limit, c.now)
		}
	}
}

// takesMore reports whether a client takes replies that are larger than most, and how large.
func (c *cache) takesMore(to *replyTo, client netip.Addr) bool {
	if !c.udp || c.plain.edns.size <= ownSize {
		return false
	}
	most := c.h.paths.Limit(client, c.set.udpSize(c.plain.edns, client), c.now)
	if most <= ownSize {
		return false
	}
	to.limit = most
	return true
}

// answerLarge ends what answer began, in a buffer that has room for any reply.
func (c *cache) answerLarge(msg []byte, n int, im *image, path metrics.Path, to *replyTo, client netip.Addr) (size int, ok bool) {
	if c.large == nil {
		c.large = make([]byte, dns.MaxMsgSize)
	}
	copy(c.large, msg[:n])
	if size = im.write(c.large, &c.plain, to, &c.picker); size == 0 {
		return 0, false
	}
	if size = c.limit(c.large, size, im.rcode(), client); size > 0 {
		c.count(path, c.large, im, client)
	}
	if size <= ownSize {
		copy(msg, c.large[:size])
	}
	return size, true
}

// reply returns a reply of size octets to the query in msg, where answer has written it.
func (c *cache) reply(msg []byte, size int) []byte {
	if c.udp && size > ownSize {
		return c.large[:size]
	}
	return msg[:size]
}

// limit puts a reply of n octets to the rate limit, and returns the size of what is to be sent in its place.
func (c *cache) limit(msg []byte, n, rcode int, client netip.Addr) int {
	class := ratelimit.ClassOf(rcode)
	switch c.set.rate.Allow(client, class, n, c.now) {
	case ratelimit.Drop:
		c.h.metrics.Limited(rateNames[class], metrics.LimitDrop)
		return 0
	case ratelimit.Truncate:
		c.h.metrics.Limited(rateNames[class], metrics.LimitSlip)
		e := &c.plain.edns
		// What it takes of a query stands in the reply at the same place.
		return len(appendSlip(msg[:0], msg, c.plain.end(), slip{
			rcode: rcode, ra: c.set.offersRecursion(client), edns: e.present, do: e.do,
		}))
	}
	return n
}

// count counts a query answered from an image, and now and then writes it down.
func (c *cache) count(path metrics.Path, msg []byte, im *image, client netip.Addr) {
	if path == metrics.Hit {
		c.tally.Count(im.cell)
	} else {
		c.h.metrics.Query(path, dns.TypeToString[c.plain.qtype], rcodeName(im.rcode()), time.Since(c.now))
	}
	c.log(path, msg, client, im.rcode(), &im.reason)
}

// log now and then writes an answered query down. msg is the reply.
func (c *cache) log(path metrics.Path, msg []byte, client netip.Addr, rcode int, why *Reason) {
	if c.set.cfg.QueryLog > 0 && c.set.sampled(c.h.rng) {
		name, _, _ := dns.UnpackDomainName(msg, headSize) // as asked; it has been read before
		q := &query{question: dns.Question{Name: name, Qtype: c.plain.qtype, Qclass: dns.ClassINET}}
		c.h.logQuery(client, path, q, reply{rcode: rcode, reason: *why}, time.Since(c.now))
	}
}
