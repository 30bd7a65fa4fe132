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
	// maxWatches limits the watches of a cached response. Checking them must stay cheaper than the slow path.
	maxWatches = 32
	// maxWeighted limits the records of a weighted selection, which takes quadratic time.
	maxWeighted = 256
)

// compile resolves a question and packs the answer. The response is marked slow if each reply has to be resolved anew.
// It is nil if nothing may be cached; the slow path then reports any error.
func (c *Cache) compile(q *simpleQuery) (resp *packedResponse) { return c.compileSubset(q, Subset{}) }

// compileSubset is compile for a subset of a service's instances.
func (c *Cache) compileSubset(q *simpleQuery, only Subset) (resp *packedResponse) {
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("dns answer not compiled", "name", q.wireKey(), "panic", p, "stack", string(debug.Stack()))
			resp = nil
		}
	}()
	name, _, err := dns.UnpackDomainName(q.wireKey(), 0)
	if err != nil {
		return nil
	}
	query := &query{question: dns.Question{Name: name, Qtype: q.qtype, Qclass: dns.ClassINET}, udp: c.udp}
	query.msg = &dns.Msg{Question: []dns.Question{query.question}}
	if _, done := c.set.earlyAnswer(query); done {
		return nil
	}
	c.source.used = false
	question, rng := Question{Name: name, Type: q.qtype, UDP: c.udp, NoEDNS: c.limited(), Signed: c.wantsSignatures()}, c.rng
	if question.Signed {
		rng = c.h.rng // randomness only affects the order
	}
	a, seen := c.set.resolver.ResolveTracked(question, c.view, rng, only)
	if seen.Uncacheable || !c.cacheable(&a) {
		return nil
	}
	var renew time.Time
	if question.Signed {
		var ok bool
		if renew, ok = c.addSignatures(question, &a, seen); !ok {
			return nil
		}
	}
	patchable := !question.Signed && (only.Entries != nil || a.Instances >= c.h.large.minInstances) && c.patchable(q, &a, seen)
	if only.Entries != nil {
		a.Extra = nil
	}
	if !c.source.used && len(seen.Watches) <= maxWatches {
		resp = c.pack(q, query, &a, seen.Draws, patchable)
	}
	if resp != nil && patchable && (resp.selection == nil || resp.selection.targetOf == nil) {
		resp.patch.service, resp.patch.sample = seen.Service, seen.Sample
	} else if resp != nil {
		resp.patch = patchInfo{}
	}
	if resp == nil {
		resp = &packedResponse{data: append(make([]byte, HeaderSize, HeaderSize+q.name+2), q.wireKey()...), slow: true}
	}
	resp.watches, resp.name, resp.reason, resp.renew = seen.Watches, uint8(q.name), a.Reason, renew
	resp.cell, resp.instances = c.cellOf(resp, q.qtype), a.Instances
	resp.computeSize()
	return resp
}

// computeSize estimates the response's memory use.
func (resp *packedResponse) computeSize() {
	resp.size = slotBytes + cap(resp.data) + 8*cap(resp.watches) + len(resp.reason.Subject) + 16*cap(resp.patch.order)
	if resp.selection != nil {
		resp.size += resp.selection.bytes()
	}
}

// cellOf returns the metrics cell that counts hits of a response.
func (c *Cache) cellOf(resp *packedResponse, qtype uint16) int {
	return c.tally.Cell(metrics.Hit, dns.TypeToString[qtype], RcodeName(resp.rcode()))
}

// cacheable reports whether an answer depends only on the catalog and the question.
func (c *Cache) cacheable(a *Answer) bool {
	switch {
	case a.Stale, a.Rcode == dns.RcodeServerFailure:
		return false
	case a.Reason.Kind == NotInZone, a.Outside != "":
		return c.set.recursor == nil // a recursor's answer has its own TTL
	}
	return c.set.recursor == nil || len(c.set.resolver.ExternalTargets(a)) == 0
}

// trackedSource is a random source that records whether it was used. Answers that used it cannot be cached.
type trackedSource struct{ used bool }

func (l *trackedSource) Uint64() uint64 { l.used = true; return rand.Uint64() }

// pack packs an answer. It returns nil if a record's bytes depend on its position in the message.
func (c *Cache) pack(q *simpleQuery, query *query, a *Answer, draws []Draw, patchable bool) *packedResponse {
	m := c.set.compose(query, *a)
	var records, glue []dns.RR
	if len(draws) > 0 {
		fixed := len(m.Answer) - len(draws[0].Shares)
		if len(draws) > 1 || fixed < 0 || len(m.Ns) > 0 || a.Reason.Kind != OK || !drawnFrom(draws[0], m.Answer[fixed:]) {
			return nil
		}
		m.Answer, records = m.Answer[:fixed], m.Answer[fixed:]
		m.Extra, glue = nil, m.Extra
	}
	msg, err := m.PackBuffer(c.packBuf[:])
	if err != nil || len(msg) > dns.MaxMsgSize || !bytes.Equal(msg[HeaderSize:HeaderSize+q.name+2], q.wireKey()) {
		return nil
	}
	resp := &packedResponse{data: msg, fixed: uint32(len(msg))}
	if !resp.findSerial() || !resp.addOPT(a) {
		return nil
	}
	if a.Signed {
		resp.serial = 0 // the signature covers the serial
	}
	if records != nil {
		p := packer{names: c.set.compressionTable(m), scratch: c.scratch, at: int(resp.fixed), positions: patchable, targets: make(map[string]uint32, len(glue))}
		ok := p.packDraw(resp, records, draws[0], glue)
		c.scratch = p.scratch
		if !ok {
			return nil
		}
	}
	resp.maxSize = uint16(min(len(resp.data), math.MaxUint16))
	if records != nil && draws[0].Keep < len(records) {
		resp.maxSize = math.MaxUint16
	}
	resp.data = bytes.Clone(resp.data) // trim it, and free packBuf for the next response
	return resp
}

// drawnFrom reports whether records are the RRset that a draw describes.
func drawnFrom(d Draw, records []dns.RR) bool {
	return !slices.ContainsFunc(records, func(rr dns.RR) bool {
		return rr.Header().Name != d.Owner || rr.Header().Rrtype != records[0].Header().Rrtype
	})
}
