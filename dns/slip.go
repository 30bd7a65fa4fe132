package dns

import (
	"encoding/binary"

	"github.com/miekg/dns"

	"muster/dns/ratelimit"
)

// slip describes the reply to a rate-limited client.
type slip struct {
	rcode    int
	ra       bool // recursion is available to this client
	edns, do bool // the query had an OPT record, and DO
	cookie   []byte
}

// appendSlip appends the reply to a rate-limited client: the question with TC set. A real client retries over TCP, and
// the owner of a forged address gets no more bytes than the attacker sent. Errors keep their code, because TCP would
// give the same. end is the offset after the query's question.
func appendSlip(dst, query []byte, end int, s slip) []byte {
	const qr, tc, rd, ra, cd = 1 << 15, 1 << 9, 1 << 8, 1 << 7, 1 << 4
	flags := qr | binary.BigEndian.Uint16(query[2:])&(rd|cd)
	rcode := s.rcode
	if ratelimit.ClassOf(rcode) != ratelimit.Error {
		flags, rcode = flags|tc, dns.RcodeSuccess
	}
	if s.ra {
		flags |= ra
	}
	dst = append(dst, query[:2]...)
	dst = binary.BigEndian.AppendUint16(dst, flags|uint16(rcode)&0xf)
	dst = append(dst, query[4], query[5], 0, 0, 0, 0, 0, 0)
	if s.edns {
		dst[len(dst)-1] = 1
	}
	dst = append(dst, query[HeaderSize:end]...)
	if !s.edns {
		return dst
	}
	ttl := uint32(rcode>>4) << 24
	if s.do {
		ttl |= 1 << 15
	}
	dst = append(dst, 0)
	dst = binary.BigEndian.AppendUint16(dst, dns.TypeOPT)
	dst = binary.BigEndian.AppendUint16(dst, UDPSize)
	dst = binary.BigEndian.AppendUint32(dst, ttl)
	if s.cookie == nil {
		return append(dst, 0, 0)
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(4+len(s.cookie)))
	dst = binary.BigEndian.AppendUint16(dst, dns.EDNS0COOKIE)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(s.cookie)))
	return append(dst, s.cookie...)
}
