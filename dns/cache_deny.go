package dns

import (
	"encoding/binary"
	"net/netip"
	"runtime/debug"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

const (
	// deniedTypes is the number of query types, from 0, that get a fast NXDOMAIN. It includes ANY and nearly all types
	// in use.
	deniedTypes = 256
)

// denier answers NXDOMAIN for names that are not in the catalog. Clients can invent such names without limit, so it
// stores nothing per name. It reads the current snapshot, so it needs no watches.
type denier struct {
	templates []nxdomainTemplate // by zone and kind, built on first use
	index     *resolve.NameIndex
	cells     [deniedTypes]int16 // metrics cell plus 1; 0 if not looked up yet, negative if the type is always refused
}

// reset drops the state that depends on the configuration or the catalog's lineage.
func (d *denier) reset() { d.templates, d.index = nil, new(resolve.NameIndex) }

// deny replaces the query in msg by NXDOMAIN if the name certainly does not exist. The reply equals that of the slow
// path. It is never signed, so a client that wants signatures is told that signing is busy. If ok is false, the query
// is unchanged.
func (c *Cache) deny(msg []byte, client netip.Addr) (size int, ok bool) {
	q, d := &c.query, &c.denier
	cell, ok := c.deniedCell()
	if !ok {
		return 0, false
	}
	origin, why, ok := c.absent()
	if !ok {
		return 0, false
	}
	form := d.find(origin, why.Kind)
	if form == nil {
		if form = c.buildTemplate(origin, why.Kind); form == nil {
			return 0, false
		}
	}
	var to replyParams
	c.fillParams(&to, client)
	errors := c.extendedErrors(form.code, &why, q.end()+len(form.soa), &to, client)
	if size = form.write(msg, q, &to, errors); size == 0 {
		return 0, false
	}
	if c.wantsSignatures() {
		c.h.metrics.Unsigned(metrics.UnsignedBusy)
	}
	if size = c.rateLimit(msg, size, dns.RcodeNameError, client); size > 0 {
		c.tally.Count(cell)
		c.log(metrics.Negative, msg, client, dns.RcodeNameError, &why)
	}
	return size, true
}

// extendedErrors packs the extended errors for a reply that has n bytes before its OPT record. The texts are included if
// the client may see them and they fit. The result is valid until the next call.
func (c *Cache) extendedErrors(code uint16, why *resolve.Reason, n int, to *replyParams, client netip.Addr) []byte {
	withText := c.query.edns.Present && resolve.InNetworks(c.set.cfg.ExplainNetworks, client)
	errors := c.packErrors(code, why, withText)
	if withText && n+c.query.optSize(errors) > to.limit {
		return c.packErrors(code, why, false)
	}
	return errors
}

func (c *Cache) packErrors(code uint16, why *resolve.Reason, withText bool) []byte {
	text := func(r *resolve.Reason) []byte {
		if !withText {
			return nil
		}
		return wire.Printable(r.Append(c.text[:0]))
	}
	errors := c.errors[:0]
	if c.stale {
		errors = wire.AppendError(errors, resolve.StaleCode(dns.RcodeNameError), nil)
	}
	errors = wire.AppendError(errors, code, text(why))
	if c.wantsSignatures() {
		busy := resolve.Reason{Kind: resolve.SigningBusy}
		errors = wire.AppendError(errors, busy.Code(), text(&busy))
	}
	return errors
}

// absent calls [resolve.Resolver.Absent] for the current query. The reason is valid until the next query is read.
func (c *Cache) absent() (origin string, why resolve.Reason, ok bool) {
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("panic while checking whether a dns name exists", "name", c.query.wireKey(), "panic", p, "stack", string(debug.Stack()))
			ok = false
		}
	}()
	return c.set.resolver.Absent(c.query.key[:c.query.name], c.view, c.denier.index)
}

// deniedCell returns the metrics cell for NXDOMAIN replies to the current query type. If ok is false, the type does not
// get a fast NXDOMAIN, because its answer may not depend on the name.
func (c *Cache) deniedCell() (cell int, ok bool) {
	qtype := c.query.qtype
	if qtype >= deniedTypes {
		return 0, false
	}
	known := &c.denier.cells[qtype]
	if *known == 0 {
		*known = -1
		if _, refused := refuseType(qtype); !refused {
			*known = int16(1 + c.tally.Cell(metrics.Negative, dns.TypeToString[qtype], wire.RcodeName(dns.RcodeNameError)))
		}
	}
	return int(*known) - 1, *known > 0
}

// nxdomainTemplate is the NXDOMAIN reply for one zone and one kind of reason, without the query name. It is cut from
// the resolver's answer to the first such name.
type nxdomainTemplate struct {
	zone string // origin in wire format
	kind resolve.Kind

	head     [wire.HeaderSize]byte
	soa      []byte   // the authority section
	pointers []uint16 // offsets in soa of compression pointers to the origin in the question
	serial   int      // offset in soa of the serial
	code     uint16   // of the extended error
}

// find returns the template for a zone and a kind of reason, or nil.
func (d *denier) find(origin string, kind resolve.Kind) *nxdomainTemplate {
	for i := range d.templates {
		if d.templates[i].zone == origin && d.templates[i].kind == kind {
			return &d.templates[i]
		}
	}
	return nil
}

// buildTemplate builds a template from the answer to the current query. It returns nil if that answer has an unexpected
// layout; the slow path must answer then.
func (c *Cache) buildTemplate(origin string, kind resolve.Kind) *nxdomainTemplate {
	q := &c.query
	resp, errors := c.compile(0), uint32(wire.ErrorSize)
	if c.stale {
		errors += wire.ErrorSize
	}
	if resp == nil || resp.slow || resp.reason.Kind != kind || resp.rcode() != dns.RcodeNameError || resp.errors-resp.fixed != errors ||
		resp.serial == 0 || binary.BigEndian.Uint64(resp.data[4:]) != 1<<48|1<<16 { // one question, one authority record
		return nil
	}
	n := q.end()
	d := nxdomainTemplate{
		zone: origin, kind: kind, head: [wire.HeaderSize]byte(resp.data), soa: resp.data[n:resp.fixed], serial: int(resp.serial) - n,
		code: resp.reason.Code(),
	}
	if !d.findPointers(q) {
		return nil
	}
	c.denier.templates = append(c.denier.templates, d)
	return &c.denier.templates[len(c.denier.templates)-1]
}

// origin returns a compression pointer to the zone's origin in the question (RFC 1035 section 4.1.4).
func (d *nxdomainTemplate) origin(q *simpleQuery) uint16 {
	return 0xc000 | uint16(wire.HeaderSize+q.name-len(d.zone))
}

// findPointers locates the compression pointers in the SOA record's owner, MNAME and RNAME. It fails unless all point
// to the origin.
func (d *nxdomainTemplate) findPointers(q *simpleQuery) bool {
	at := 0
	for _, between := range []int{wire.RecordFixed, 0, 0} {
		end, compressed, ok := wire.SkipName(d.soa, at)
		if !ok {
			return false
		}
		if compressed {
			if binary.BigEndian.Uint16(d.soa[end-2:]) != d.origin(q) {
				return false
			}
			d.pointers = append(d.pointers, uint16(end-2))
		}
		at = end + between
	}
	return at == d.serial
}

// write replaces the query in msg by its reply and returns the size. If the reply does not fit, write returns 0 and
// leaves msg unchanged.
func (d *nxdomainTemplate) write(msg []byte, q *simpleQuery, to *replyParams, errors []byte) int {
	n := q.end()
	if n+len(d.soa)+q.optSize(errors) > to.limit {
		return 0
	}
	writeHeader(msg, d.head[:], to.recursion)
	soa := msg[n:]
	n += copy(soa, d.soa)
	for _, at := range d.pointers {
		binary.BigEndian.PutUint16(soa[at:], d.origin(q))
	}
	binary.BigEndian.PutUint32(soa[d.serial:], to.serial)
	return q.putOPT(msg, n, errors)
}
