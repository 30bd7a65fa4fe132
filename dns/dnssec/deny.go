package dnssec

import (
	"bytes"

	"github.com/miekg/dns"
)

// DenyName returns minimally covering NSEC records (RFC 4470). They prove that a name and all names below it do not
// exist, and that no wildcard matches. name must be a child of encloser, which exists.
func DenyName(name, encloser, zone string, ttl uint32) ([]dns.RR, error) {
	own, err := wireOf(name)
	if err != nil {
		return nil, err
	}
	parent, err := wireOf(encloser)
	if err != nil {
		return nil, err
	}
	apex, err := wireOf(zone)
	if err != nil {
		return nil, err
	}
	out := make([]dns.RR, 0, 2)
	wildcard := join([]byte{'*'}, parent)
	for _, denied := range [][]byte{own, wildcard} {
		if len(out) == 1 && bytes.Equal(own, wildcard) {
			break
		}
		first, next := predecessor(denied), successor(denied)
		if !bytes.HasSuffix(next, apex) {
			next = apex // the last NSEC record points back to the apex
		}
		record, err := nsec(first, next, ttl)
		if err != nil {
			return nil, err
		}
		record.TypeBitMap = []uint16{dns.TypeRRSIG, dns.TypeNSEC}
		if bytes.Equal(first, parent) { // the parent exists
			record.TypeBitMap = typesBut(0, bytes.Equal(parent, apex))
		}
		out = append(out, record)
	}
	return out, nil
}

// DenyType returns the NSEC record that proves that a name has no records of a type. It lists all other possible types.
// An extra type only costs resolvers a query, while a missing one would deny existing records.
func DenyType(name string, qtype uint16, apex bool, ttl uint32) (dns.RR, error) {
	own, err := wireOf(name)
	if err != nil {
		return nil, err
	}
	next := join([]byte{0}, own)
	if len(next) > maxName {
		next = successor(own) // the name is too long to have children
	}
	record, err := nsec(own, next, ttl)
	if err != nil {
		return nil, err
	}
	record.TypeBitMap = typesBut(qtype, apex)
	return record, nil
}

// lastType is the highest type that is listed. Dynamic updates can add higher ones, but those are not in use.
const lastType = dns.TypeAMTRELAY

// typesBut returns the types that a name can have, in order, without qtype.
func typesBut(qtype uint16, apex bool) []uint16 {
	out := make([]uint16, 0, 128)
	for t := dns.TypeA; t <= lastType; t++ {
		switch t {
		case qtype:
			continue
		case dns.TypeNS, dns.TypeSOA, dns.TypeDNSKEY: // below the apex they would mean a delegation
			if !apex {
				continue
			}
		case dns.TypeCNAME, dns.TypeDNAME: // a name with one of these would have been answered with it
			continue
		case dns.TypeMD, dns.TypeMF, dns.TypeNXT, dns.TypeOPT, dns.TypeDS, dns.TypeNSEC3, dns.TypeNSEC3PARAM, dns.TypeCDS, dns.TypeCDNSKEY:
			continue
		}
		if t < 128 || t > 255 { // 128 to 255 are meta types
			out = append(out, t)
		}
	}
	return out
}

func nsec(owner, next []byte, ttl uint32) (*dns.NSEC, error) {
	from, _, err := dns.UnpackDomainName(owner, 0)
	if err != nil {
		return nil, err
	}
	to, _, err := dns.UnpackDomainName(next, 0)
	if err != nil {
		return nil, err
	}
	return &dns.NSEC{Hdr: dns.RR_Header{Name: from, Rrtype: dns.TypeNSEC, Class: dns.ClassINET, Ttl: ttl}, NextDomain: to}, nil
}

// Names in these functions are lower case and in wire format. The canonical order (RFC 4034 section 6.1) compares
// labels from the right, byte by byte.

const (
	maxName  = 255
	maxLabel = 63
)

func wireOf(name string) ([]byte, error) {
	wire := make([]byte, maxName+1)
	end, err := dns.PackDomainName(dns.CanonicalName(name), wire, 0, nil, false)
	return wire[:end], err
}

// predecessor returns a name that sorts shortly before name. Only names with a label that ends in byte 255 lie between
// them, and we have none.
func predecessor(name []byte) []byte {
	size := int(name[0])
	label, rest := bytes.Clone(name[1:1+size]), name[1+size:]
	last := label[size-1]
	switch {
	case last == 0 && size == 1:
		return rest // name is its parent's first child
	case last == 0:
		return lastBelow(label[:size-1], rest)
	case last == '[':
		last = '@' // skip the upper-case letters, which sort as lower case
	default:
		last--
	}
	label[size-1] = last
	if size < maxLabel && len(name) < maxName {
		return join(append(label, 0xff), rest)
	}
	return lastBelow(label, rest)
}

// lastBelow returns a late name below a label, or the label's own name if it is too long to have children.
func lastBelow(label, rest []byte) []byte {
	own := join(label, rest)
	if len(own)+2 > maxName {
		return own
	}
	return join([]byte{0xff}, own)
}

// successor returns the first name after name and all its descendants, or nil if there is none.
func successor(name []byte) []byte {
	size := int(name[0])
	if size == 0 {
		return nil
	}
	label, rest := bytes.Clone(name[1:1+size]), name[1+size:]
	if size < maxLabel && len(name) < maxName {
		return join(append(label, 0), rest)
	}
	label = bytes.TrimRight(label, "\xff")
	if len(label) == 0 {
		return successor(rest)
	}
	last := &label[len(label)-1]
	if *last++; *last == 'A' {
		*last = '['
	}
	return join(label, rest)
}

func join(label, rest []byte) []byte {
	out := make([]byte, 0, 1+len(label)+len(rest))
	return append(append(append(out, byte(len(label))), label...), rest...)
}
