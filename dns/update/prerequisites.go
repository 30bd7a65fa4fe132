package update

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
)

// set identifies an RRset.
type set struct {
	owner dynamic.Name
	rtype uint16
}

// prerequisites checks the prerequisite section (RFC 2136 section 3.2).
func (u *update) prerequisites(list []dns.RR) *Refusal {
	wanted := map[set][]dns.RR{} // RRsets that must have exactly these records
	for _, rr := range list {
		h := rr.Header()
		n, ok := u.Place(h.Name)
		switch {
		case h.Ttl != 0:
			return refuse(dns.RcodeFormatError, "%s: a prerequisite has no TTL", h.Name)
		case !ok:
			return refuse(dns.RcodeNotZone, "%s is outside the zone", h.Name)
		case h.Class == dns.ClassINET && h.Rdlength > 0 && !isMetaType(h.Rrtype):
			wanted[set{n, h.Rrtype}] = append(wanted[set{n, h.Rrtype}], rr)
			continue
		case h.Class != dns.ClassANY && h.Class != dns.ClassNONE || h.Rdlength != 0 || isMetaType(h.Rrtype) && h.Rrtype != dns.TypeANY:
			return refuse(dns.RcodeFormatError, "%s: no form of prerequisite", h.Name)
		}
		there := u.has(h.Name, n, h.Rrtype)
		switch {
		case h.Class == dns.ClassANY && !there && h.Rrtype == dns.TypeANY:
			return refuse(dns.RcodeNameError, "%s does not exist", h.Name)
		case h.Class == dns.ClassANY && !there:
			return refuse(dns.RcodeNXRrset, "%s has no %s records", h.Name, dns.Type(h.Rrtype))
		case h.Class == dns.ClassNONE && there && h.Rrtype == dns.TypeANY:
			return refuse(dns.RcodeYXDomain, "%s exists", h.Name)
		case h.Class == dns.ClassNONE && there:
			return refuse(dns.RcodeYXRrset, "%s has %s records", h.Name, dns.Type(h.Rrtype))
		}
	}
	for s, records := range wanted {
		if !u.equals(s, records) {
			return refuse(dns.RcodeNXRrset, "%s has other %s records", s.owner, dns.Type(s.rtype))
		}
	}
	return nil
}

// has reports whether a name has records of a type, or of any type for ANY.
func (u *update) has(owner string, n dynamic.Name, rtype uint16) bool {
	return slices.ContainsFunc(u.records(n), func(r *dynamic.Record) bool { return rtype == dns.TypeANY || r.Type == rtype }) ||
		slices.ContainsFunc(u.generatedAt(n, owner), func(rr dns.RR) bool { return rtype == dns.TypeANY || rr.Header().Rrtype == rtype })
}

// equals reports whether an RRset has exactly the given records. TTLs are ignored.
func (u *update) equals(s set, records []dns.RR) bool {
	owner := records[0].Header().Name
	var there []dns.RR
	for _, r := range u.records(s.owner) {
		if rr, err := RR(r, owner); err == nil && r.Type == s.rtype {
			there = append(there, rr)
		}
	}
	for _, rr := range u.generatedAt(s.owner, owner) {
		if rr.Header().Rrtype == s.rtype {
			there = append(there, rr)
		}
	}
	within := func(some, all []dns.RR) bool {
		return !slices.ContainsFunc(some, func(rr dns.RR) bool {
			return !slices.ContainsFunc(all, func(o dns.RR) bool { return dns.IsDuplicate(rr, o) })
		})
	}
	return within(there, records) && within(records, there)
}
