package dns

import "github.com/miekg/dns"

func (l *lookup) nodata(why Reason) Answer { return l.negative(dns.RcodeSuccess, why) }

// nxdomain answers that a name does not exist. If ACLs hid rows that could have the name, it answers REFUSED instead.
func (l *lookup) nxdomain(why Reason) Answer {
	if lacking := l.snap.denial(); lacking != nil {
		l.step.clearRecords()
		return Answer{Rcode: dns.RcodeRefused, Reason: *lacking}
	}
	return l.negative(dns.RcodeNameError, why)
}

// negative builds every NODATA and NXDOMAIN answer, with the zone's SOA record in the authority section (RFC 2308
// section 2). The apex always exists.
func (l *lookup) negative(rcode int, why Reason) Answer {
	if l.name == l.origin {
		rcode = dns.RcodeSuccess
	}
	l.step.clearRecords()
	return Answer{Rcode: rcode, Authoritative: true, Ns: []dns.RR{l.soa()}, Reason: why}
}

// The first labels of the SOA record's MNAME and RNAME.
const serverLabel, mailboxLabel = "ns", "hostmaster"

func (l *lookup) soa() *dns.SOA {
	t := l.cfg.SOA
	l.step.ttl(t.MinTTL, "dns_config.soa.min_ttl")
	return &dns.SOA{
		Hdr: header(l.origin, dns.TypeSOA, t.MinTTL),
		Ns:  under(serverLabel, l.domain), Mbox: under(mailboxLabel, l.domain),
		Serial:  l.view.ZoneSerial(),
		Refresh: t.Refresh, Retry: t.Retry, Expire: t.Expire, Minttl: t.MinTTL,
	}
}
