// Package zone holds copies of DNS zones as a strict secondary server would. Its rules come from the RFCs, and it
// imports nothing from muster.
package zone

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Copy is one version of a zone. It is never modified.
type Copy struct {
	Origin  string
	Serial  uint32
	records map[string]dns.RR // by their text; without the SOA
}

// Records returns all records but the SOA.
func (c Copy) Records() []dns.RR { return slices.Collect(maps.Values(c.records)) }

// Transfer sends a query, and returns the records of all replies. [dns.Transfer] would hang when serials wrap around.
func Transfer(conn *dns.Conn, query *dns.Msg) (records []dns.RR, _ error) {
	if err := conn.WriteMsg(query); err != nil {
		return nil, err
	}
	for {
		r, err := conn.ReadMsg()
		if err != nil {
			return records, err
		}
		if r.Rcode != dns.RcodeSuccess || len(r.Answer) == 0 {
			return records, fmt.Errorf("the reply is %s with %d records", dns.RcodeToString[r.Rcode], len(r.Answer))
		}
		records = append(records, r.Answer...)
		if complete(records) {
			return records, nil
		}
	}
}

// complete reports whether a transfer has ended. Its SOAs come in pairs, unless one stands alone.
func complete(records []dns.RR) bool {
	soas := 0
	for _, rr := range records {
		if isSOA(rr) {
			soas++
		}
	}
	return len(records) == 1 || soas%2 == 0 && dns.IsDuplicate(records[0], records[len(records)-1])
}

// After returns the copy after a full or an incremental transfer (RFC 5936, RFC 1995).
func (c Copy) After(transfer []dns.RR) (Copy, error) {
	if len(transfer) == 0 || !isSOA(transfer[0]) || !dns.IsDuplicate(transfer[0], transfer[len(transfer)-1]) {
		return c, errors.New("the transfer does not begin and end with the same SOA")
	}
	next := Copy{Origin: c.Origin, Serial: serialOf(transfer[0]), records: map[string]dns.RR{}}
	if len(transfer) == 1 {
		if Before(c.Serial, next.Serial) {
			return c, fmt.Errorf("the transfer of the newer serial %d is empty", next.Serial)
		}
		return c, nil
	}
	body := transfer[1 : len(transfer)-1]
	if len(body) > 0 && isSOA(body[0]) {
		if from := serialOf(body[0]); from != c.Serial {
			return c, fmt.Errorf("the changes begin at the serial %d", from)
		}
		maps.Copy(next.records, c.records)
	}
	return next, next.apply(body)
}

// apply adds records. Each SOA switches between adding and deleting.
func (c Copy) apply(body []dns.RR) error {
	deleting := false
	for _, rr := range body {
		text := rr.String()
		_, exists := c.records[text]
		switch {
		case isSOA(rr):
			deleting = !deleting
		case deleting && !exists:
			return fmt.Errorf("the transfer deletes the unknown record %q", text)
		case deleting:
			delete(c.records, text)
		case exists:
			return fmt.Errorf("the transfer repeats %q", text)
		default:
			c.records[text] = rr
		}
	}
	return nil
}

// Before reports whether serial a is older than b (RFC 1982).
func Before(a, b uint32) bool { return int32(b-a) > 0 }

func isSOA(rr dns.RR) bool      { return rr.Header().Rrtype == dns.TypeSOA }
func serialOf(rr dns.RR) uint32 { return rr.(*dns.SOA).Serial }

// Without returns the records that another copy lacks, sorted.
func (c Copy) Without(other Copy) (texts []string) {
	for text := range c.records {
		if other.records[text] == nil {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return texts
}

// Validate returns an error if a secondary could refuse the zone, or a client could not follow its records.
func (c Copy) Validate() error {
	type set struct {
		name   string
		rrtype uint16
	}
	ttls := map[set]uint32{}
	has := func(name string, rrtype uint16) bool {
		_, exists := ttls[set{strings.ToLower(name), rrtype}]
		return exists
	}
	for _, rr := range c.records {
		h := rr.Header()
		ttls[set{strings.ToLower(h.Name), h.Rrtype}] = h.Ttl
	}
	if !has(c.Origin, dns.TypeNS) {
		return errors.New("it has no NS record")
	}
	for text, rr := range c.records {
		h, target := rr.Header(), targetOf(rr)
		switch {
		case !dns.IsSubDomain(c.Origin, h.Name):
			return fmt.Errorf("%q is outside the zone", text)
		case h.Ttl != ttls[set{strings.ToLower(h.Name), h.Rrtype}]:
			return fmt.Errorf("the set of %q has several TTLs", text)
		case h.Rrtype != dns.TypeCNAME && has(h.Name, dns.TypeCNAME):
			return fmt.Errorf("%q stands beside a CNAME", text)
		case dns.IsSubDomain(c.Origin, target) && !has(target, dns.TypeA) && !has(target, dns.TypeAAAA):
			return fmt.Errorf("the target of %q has no address", text)
		}
	}
	return nil
}

// targetOf returns the host that a record names, or the root.
func targetOf(rr dns.RR) string {
	switch rr := rr.(type) {
	case *dns.NS:
		return rr.Ns
	case *dns.SRV:
		return rr.Target
	}
	return "."
}
