package dns

import (
	"net/netip"
	"runtime/debug"

	"github.com/miekg/dns"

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
	index     *NameIndex
	cells     [deniedTypes]int16 // metrics cell plus 1; 0 if not looked up yet, negative if the type is always refused
	text      [2 * MaxErrorText]byte
}

// reset drops the state that depends on the configuration or the catalog's history.
func (d *denier) reset() { d.templates, d.index = nil, new(NameIndex) }

// deny replaces the query in msg by NXDOMAIN if the name certainly does not exist. The reply equals that of the slow
// path. If ok is false, the query is unchanged.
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
	var text []byte
	if q.edns.Present && contains(c.set.cfg.ExplainNetworks, client) {
		text = Printable(why.Append(d.text[:0]))
	}
	var to replyParams
	c.fillParams(&to, client)
	if size = form.write(msg, q, &to, text); size == 0 {
		return 0, false
	}
	if c.udp {
		size = c.rateLimit(msg, size, dns.RcodeNameError, client)
	}
	if size > 0 {
		c.tally.Count(cell)
		c.log(metrics.Negative, msg, client, dns.RcodeNameError, &why)
	}
	return size, true
}

// absent calls [resolve.Resolver.Absent] for the current query. The reason is valid until the next query is read.
func (c *Cache) absent() (origin string, why Reason, ok bool) {
	defer func() {
		if p := recover(); p != nil {
			c.h.log.Error("dns name not denied", "name", c.query.wireKey(), "panic", p, "stack", string(debug.Stack()))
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
			*known = int16(1 + c.tally.Cell(metrics.Negative, dns.TypeToString[qtype], RcodeName(dns.RcodeNameError)))
		}
	}
	return int(*known) - 1, *known > 0
}
