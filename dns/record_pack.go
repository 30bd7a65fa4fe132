package dns

import (
	"encoding/binary"
	"strings"

	"github.com/miekg/dns"
)

// PackWithoutOwner packs an A, AAAA or SRV record without its owner at buf[off:] and returns the end. These are nearly
// all our records, and miekg/dns takes several times as long for them. ok is false for other types, and for records
// that are invalid or do not fit.
func PackWithoutOwner(rr dns.RR, buf []byte, off int) (end int, ok bool) {
	data := off + RecordFixed
	if data+16 > len(buf) {
		return 0, false
	}
	var err error
	switch rr := rr.(type) {
	case *dns.A:
		end = data + copy(buf[data:], rr.A.To4())
	case *dns.AAAA:
		end = data + copy(buf[data:], rr.AAAA.To16())
	case *dns.SRV:
		binary.BigEndian.PutUint16(buf[data:], rr.Priority)
		binary.BigEndian.PutUint16(buf[data+2:], rr.Weight)
		binary.BigEndian.PutUint16(buf[data+4:], rr.Port)
		end, err = dns.PackDomainName(rr.Target, buf, data+6, nil, false)
	}
	if err != nil || end <= data {
		return 0, false
	}
	h := rr.Header()
	binary.BigEndian.PutUint16(buf[off:], h.Rrtype)
	binary.BigEndian.PutUint16(buf[off+2:], h.Class)
	binary.BigEndian.PutUint32(buf[off+4:], h.Ttl)
	binary.BigEndian.PutUint16(buf[off+8:], uint16(end-data))
	return end, true
}

// TXTStrings splits text into the strings of a TXT record, of at most 255 bytes each (RFC 1035 section 3.3). It escapes
// backslashes for miekg/dns.
func TXTStrings(text string) []string {
	const most = 255
	var out []string
	for len(text) > most {
		out = append(out, text[:most])
		text = text[most:]
	}
	out = append(out, text)
	for i, s := range out {
		out[i] = strings.ReplaceAll(s, `\`, `\\`)
	}
	return out
}
