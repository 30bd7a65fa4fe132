package dns

import (
	"net/netip"
	"runtime/debug"

	"github.com/miekg/dns"

	"muster/dns/internal/answers"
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
	templates []answers.Denial // by zone and kind, built on first use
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
	var to answers.ReplyParams
	c.fillParams(&to, client)
	errors := c.extendedErrors(form.Code, &why, q.End()+len(form.SOA), &to, client)
	if size = form.Write(msg, q, &to, errors); size == 0 {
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
func (c *Cache) extendedErrors(code uint16, why *resolve.Reason, n int, to *answers.ReplyParams, client netip.Addr) []byte {
	withText := c.query.EDNS.Present && resolve.InNetworks(c.set.cfg.ExplainNetworks, client)
	errors := c.packErrors(code, why, withText)
	if withText && n+c.query.OPTSize(errors) > to.Limit {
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
			c.h.log.Error("panic while checking whether a dns name exists", "name", c.query.WireKey(), "panic", p, "stack", string(debug.Stack()))
			ok = false
		}
	}()
	return c.set.resolver.Absent(c.query.Key[:c.query.NameLen], c.view, c.denier.index)
}

// deniedCell returns the metrics cell for NXDOMAIN replies to the current query type. If ok is false, the type does not
// get a fast NXDOMAIN, because its answer may not depend on the name.
func (c *Cache) deniedCell() (cell int, ok bool) {
	qtype := c.query.Qtype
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

// find returns the template for a zone and a kind of reason, or nil.
func (d *denier) find(origin string, kind resolve.Kind) *answers.Denial {
	for i := range d.templates {
		if d.templates[i].Zone == origin && d.templates[i].Kind == kind {
			return &d.templates[i]
		}
	}
	return nil
}

// buildTemplate builds a template from the answer to the current query. It returns nil if that answer has an unexpected
// layout; the slow path must answer then.
func (c *Cache) buildTemplate(origin string, kind resolve.Kind) *answers.Denial {
	d := answers.NewDenial(&c.query, c.compile(0), origin, c.stale)
	if d == nil || d.Kind != kind {
		return nil
	}
	c.denier.templates = append(c.denier.templates, *d)
	return d
}
