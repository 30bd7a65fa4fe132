package update

import (
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
)

// dataOf returns a record's data in wire format, without compression.
func dataOf(rr dns.RR) ([]byte, error) {
	wire := make([]byte, dns.Len(rr)+dns.MinMsgSize)
	end, err := dns.PackRR(rr, wire, 0, nil, false)
	if err != nil {
		return nil, err
	}
	_, at, err := dns.UnpackDomainName(wire, 0)
	if err != nil {
		return nil, err
	}
	if at += 10; at >= end { // type, class, TTL, length
		return nil, errors.New("a record without data")
	}
	return wire[at:end:end], nil
}

// RR converts a stored record to a miekg/dns record with the given owner.
func RR(r *dynamic.Record, owner string) (dns.RR, error) {
	rr, _, err := dns.UnpackRRWithHeader(dns.RR_Header{Name: owner, Rrtype: r.Type, Class: dns.ClassINET, Ttl: r.TTL, Rdlength: uint16(len(r.Data))}, r.Data, 0)
	return rr, err
}

// Text returns a record's type and data in zone file format.
func Text(r *dynamic.Record) (rtype, data string) {
	rtype = dns.Type(r.Type).String()
	if rr, err := RR(r, "."); err == nil {
		if fields := strings.SplitN(rr.String(), "\t", 5); len(fields) == 5 { // name, TTL, class, type
			return rtype, strings.ReplaceAll(fields[4], "\t", " ")
		}
	}
	return rtype, fmt.Sprintf("\\# %d %x", len(r.Data), r.Data) // RFC 3597 section 5
}

// same reports whether a stored record has the same data as rr. Names are compared case-insensitively.
func same(r *dynamic.Record, rr dns.RR) bool {
	stored, err := RR(r, rr.Header().Name)
	if err != nil {
		return false
	}
	other := dns.Copy(rr)
	other.Header().Class = dns.ClassINET
	return dns.IsDuplicate(stored, other)
}
