package dns

import (
	"bytes"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/miekg/dns"

	"muster/metrics"
)

const (
	// maxMarks is how many watched rows an image may depend on: looking at them must stay cheaper than the slow path.
	maxMarks = 32
	// maxWeighed is how many records may be drawn by weight for one reply. The draw takes time with their square.
	maxWeighed = 256
)

// compile decides a question and makes the image of its answer. It is a slow one when
// every reply needs a decision of its own, and nil when no image may be kept: the slow path tells why.
func (c *cache) compile(q *plain) (im *image) { return c.compileFrom(q, Subset{}) }

// compileFrom is compile with a watch that may say what to look at.
func (c *cache) compileFrom(q *plain, only Subset) (im *image) {
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("dns answer not compiled", "name", q.wireKey(), "panic", p, "stack", string(debug.Stack()))
			im = nil
		}
	}()
	name, _, err := dns.UnpackDomainName(q.wireKey(), 0)
	if err != nil {
		return nil
	}
	query := &query{question: dns.Question{Name: name, Qtype: q.qtype, Qclass: dns.ClassINET}, udp: c.udp}
	query.msg = &dns.Msg{Question: []dns.Question{query.question}}
	if _, done := c.set.refuse(query); done {
		return nil
	}
	c.luck.used = false
	question, rng := Question{Name: name, Type: q.qtype, UDP: c.udp, NoEDNS: c.limited(), signed: c.signs()}, c.rng
	if question.signed {
		rng = c.h.rng // chance decides about orders alone
	}
	a, seen := c.set.resolver.ResolveTracked(question, c.view, rng, only)
	if seen.Uncacheable || !c.keepable(&a) {
		return nil
	}
	var renew time.Time
	if question.signed {
		var ok bool
		if renew, ok = c.addSignatures(question, &a, seen); !ok {
			return nil
		}
	}
	apart := !question.signed && (only.Entries != nil || a.crowd >= c.h.large.from) && c.apart(q, &a, seen)
	if only.Entries != nil {
		a.Extra = nil
	}
	if !c.luck.used && len(seen.marks) <= maxMarks {
		im = c.pack(q, query, &a, seen.draws, apart)
	}
	if im != nil && apart && (im.choice == nil || im.choice.of == nil) {
		im.of.service, im.of.some = seen.service, seen.some
	} else if im != nil {
		im.of = members{}
	}
	if im == nil {
		im = &image{wire: append(make([]byte, headSize, headSize+q.name+2), q.wireKey()...), slow: true}
	}
	im.marks, im.name, im.reason, im.renew = seen.marks, uint8(q.name), a.Reason, renew
	im.cell, im.crowd = c.cellOf(im, q.qtype), a.crowd
	im.weigh()
	return im
}

// weigh sets the image's size.
func (im *image) weigh() {
	im.size = slotBytes + cap(im.wire) + 8*cap(im.marks) + len(im.reason.Subject) + 16*cap(im.of.order)
	if im.choice != nil {
		im.size += im.choice.bytes()
	}
}

// cellOf returns where hits of an image are counted.
func (c *cache) cellOf(im *image, qtype uint16) int {
	return c.tally.Cell(metrics.Hit, dns.TypeToString[qtype], rcodeName(im.rcode()))
}

// keepable reports whether an answer depends on the catalog and the question alone.
func (c *cache) keepable(a *Answer) bool {
	switch {
	case a.Stale, a.Rcode == dns.RcodeServerFailure:
		return false
	case a.Reason.Kind == NotInZone, a.Outside != "":
		return c.set.recursor == nil // which may be asked, and answers for a time of its own
	}
	return c.set.recursor == nil || len(c.set.resolver.targetsOutside(a)) == 0
}

// luck is a source of random numbers that remembers having been asked: what depends on it is no one's twice.
type luck struct{ used bool }

func (l *luck) Uint64() uint64 { l.used = true; return rand.Uint64() }

// pack makes the image of an answer, or nil when its records depend on where they stand in the message.
func (c *cache) pack(q *plain, query *query, a *Answer, draws []draw, apart bool) *image {
	m := c.set.compose(query, *a)
	var units, glue []dns.RR
	if len(draws) > 0 {
		fixed := len(m.Answer) - len(draws[0].shares)
		if len(draws) > 1 || fixed < 0 || len(m.Ns) > 0 || a.Reason.Kind != OK || !drawnFrom(draws[0], m.Answer[fixed:]) {
			return nil
		}
		m.Answer, units = m.Answer[:fixed], m.Answer[fixed:]
		m.Extra, glue = nil, m.Extra
	}
	wire, err := m.PackBuffer(c.room[:])
	if err != nil || len(wire) > dns.MaxMsgSize || !bytes.Equal(wire[headSize:headSize+q.name+2], q.wireKey()) {
		return nil
	}
	im := &image{wire: wire, fixed: uint32(len(wire))}
	if !im.findSerial() || !im.addOPT(a) {
		return nil
	}
	if a.signed {
		im.serial = 0 // which the signature covers
	}
	if units != nil {
		p := packer{names: c.set.names(m), scratch: c.scratch, at: int(im.fixed), members: apart, targets: make(map[string]uint32, len(glue))}
		ok := p.drawn(im, units, draws[0], glue)
		c.scratch = p.scratch
		if !ok {
			return nil
		}
	}
	im.most = uint16(min(len(im.wire), math.MaxUint16))
	if units != nil && draws[0].keep < len(units) {
		im.most = math.MaxUint16
	}
	im.wire = bytes.Clone(im.wire) // no longer than it must be, and not in the room for the next one
	return im
}

// made reports whether records are those that a draw was about.
func drawnFrom(d draw, records []dns.RR) bool {
	return !slices.ContainsFunc(records, func(rr dns.RR) bool {
		return rr.Header().Name != d.owner || rr.Header().Rrtype != records[0].Header().Rrtype
	})
}
