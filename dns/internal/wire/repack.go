package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"muster/catalog"

	"github.com/miekg/dns"
)

// maxPointer is the highest offset that a compression pointer can reach.
const maxPointer = 1<<14 - 1

// AppendName appends the name at off without compression, and returns where it ends in msg.
func AppendName(b, msg []byte, off int) (out []byte, end int, ok bool) {
	for first, before := len(b), off; off < len(msg); {
		switch n := int(msg[off]); {
		case n >= 0xc0 && off+2 <= len(msg):
			if end == 0 {
				end = off + 2
			}
			if off = int(binary.BigEndian.Uint16(msg[off:]) & maxPointer); off >= before || off < HeaderSize {
				return nil, 0, false // only a pointer to an earlier name cannot loop
			}
			before = off
		case n > MaxLabel || off+1+n > len(msg) || len(b)-first+1+n > MaxName:
			return nil, 0, false
		default:
			b, off = append(b, msg[off:off+1+n]...), off+1+n
			if n == 0 && end == 0 {
				end = off
			}
			if n == 0 {
				return b, end, true
			}
		}
	}
	return nil, 0, false
}

// layout says where the data of a type has names that a sender may have compressed (RFC 3597 section 4). The data of all
// other types is opaque.
type layout struct {
	skip     int  // bytes before the first name
	strings  int  // character strings after those
	names    int  // names in a row
	compress bool // every client can read them compressed
}

func layoutOf(rrtype uint16) layout {
	switch rrtype {
	case dns.TypeNS, dns.TypeMD, dns.TypeMF, dns.TypeCNAME, dns.TypeMB, dns.TypeMG, dns.TypeMR, dns.TypePTR:
		return layout{names: 1, compress: true}
	case dns.TypeSOA, dns.TypeMINFO:
		return layout{names: 2, compress: true}
	case dns.TypeMX:
		return layout{skip: 2, names: 1, compress: true}
	case dns.TypeNXT, dns.TypeDNAME:
		return layout{names: 1}
	case dns.TypeRP:
		return layout{names: 2}
	case dns.TypeAFSDB, dns.TypeRT, dns.TypeKX:
		return layout{skip: 2, names: 1}
	case dns.TypePX:
		return layout{skip: 2, names: 2}
	case dns.TypeSRV:
		return layout{skip: 6, names: 1}
	case dns.TypeNAPTR:
		return layout{skip: 4, strings: 2 + 1, names: 1} // flags and services, then the expression
	case dns.TypeSIG:
		return layout{skip: 18, names: 1}
	}
	return layout{}
}

// Repacker copies records from one message to another. It rewrites their names and does not look at any other data, so
// records of all types arrive unchanged.
type Repacker struct {
	Msg   []byte // the new message
	names []byte // holds the suffixes
	known []suffix
}

// suffix is a name in the new message that later names can point to.
type suffix struct{ from, to, at int }

// Reset begins a message with a header and one question. It reuses the memory of the last message.
func (p *Repacker) Reset(head []byte) {
	name := head[HeaderSize : len(head)-4]
	p.Msg, p.names, p.known = append(p.Msg[:0], head[:HeaderSize]...), append(p.names[:0], name...), p.known[:0]
	p.putName(0, true)
	p.Msg = append(p.Msg, head[len(head)-4:]...)
}

// putName appends p.names[from:].
func (p *Repacker) putName(from int, compress bool) {
	for to := len(p.names); p.names[from] != 0; from += 1 + int(p.names[from]) {
		if compress {
			for _, s := range p.known {
				if s.to-s.from == to-from && bytes.Equal(p.names[s.from:s.to], p.names[from:to]) {
					p.Msg = binary.BigEndian.AppendUint16(p.Msg, 0xc000|uint16(s.at))
					return
				}
			}
			if len(p.Msg) <= maxPointer {
				p.known = append(p.known, suffix{from, to, len(p.Msg)})
			}
		}
		p.Msg = append(p.Msg, p.names[from:from+1+int(p.names[from])]...)
	}
	p.Msg = append(p.Msg, 0)
}

// Copy appends the record at off in msg, which [NextRecord] has accepted. It returns the offset of the copy's TTL. An
// owner that is the question's name in any letter case points to the question, and so takes each client's case.
func (p *Repacker) Copy(msg []byte, off int, compress bool) (ttlAt int, ok bool) {
	from := len(p.names)
	if p.names, off, ok = AppendName(p.names, msg, off); !ok {
		return 0, false
	}
	if asked, _, _ := SkipName(p.Msg, HeaderSize); equalFold(p.names[from:], p.Msg[HeaderSize:asked]) && compress {
		copy(p.names[from:], p.Msg[HeaderSize:asked])
	}
	p.putName(from, compress)
	p.Msg = append(p.Msg, msg[off:off+RecordFixed]...)
	data, l := len(p.Msg), layoutOf(binary.BigEndian.Uint16(msg[off:]))
	msg, off = msg[:off+RecordFixed+int(binary.BigEndian.Uint16(msg[off+8:]))], off+RecordFixed
	names := off + l.skip
	for ; l.strings > 0 && names < len(msg); l.strings-- {
		names += 1 + int(msg[names])
	}
	if names > len(msg) {
		return 0, false
	}
	p.Msg, off = append(p.Msg, msg[off:names]...), names
	for range l.names {
		from = len(p.names)
		if p.names, off, ok = AppendName(p.names, msg, off); !ok {
			return 0, false
		}
		p.putName(from, compress && l.compress)
	}
	p.Msg = append(p.Msg, msg[off:]...)
	binary.BigEndian.PutUint16(p.Msg[data-2:], uint16(len(p.Msg)-data))
	return data - 6, true // TTL and RDLENGTH precede the data
}

// equalFold compares two names in wire format, ignoring ASCII case. Label lengths are below 'A'.
func equalFold(a, b []byte) bool {
	return slices.EqualFunc(a, b, func(x, y byte) bool { return catalog.FoldByte(x) == catalog.FoldByte(y) })
}

// UnpackExact is [dns.Msg.Unpack] for a well-formed message with one question, whose records must be packed again with
// the same data. miekg/dns rejects or changes some valid data, so such a record becomes a [dns.RFC3597].
func UnpackExact(msg []byte) (m *dns.Msg, ok bool) {
	off, ok := SkipQuestions(msg, 1)
	head, _ := ReadHeader(msg)
	if !ok || head.Counts[0] != 1 {
		return nil, false
	}
	start := bytes.Clone(msg[:off])
	clear(start[6:HeaderSize])
	if m = new(dns.Msg); m.Unpack(start) != nil {
		return nil, false
	}
	var p Repacker
	for i, section := range []*[]dns.RR{&m.Answer, &m.Ns, &m.Extra} {
		for range head.Counts[1+i] {
			r, end, ok := NextRecord(msg, off)
			if !ok {
				return nil, false
			}
			p.Reset(start)
			ttlAt, ok := p.Copy(msg, off, false)
			if !ok {
				return nil, false
			}
			*section, off = append(*section, exactRR(p.Msg[len(start):], p.Msg[ttlAt+6:], r)), end
		}
	}
	return m, true
}

// exactRR parses an uncompressed record, which ends in data.
func exactRR(record, data []byte, r Record) dns.RR {
	if rr, _, err := dns.UnpackRR(record, 0); err == nil {
		again := make([]byte, len(record)+1)
		if n, err := dns.PackRR(rr, again, 0, nil, false); err == nil && bytes.Equal(again[:n], record) {
			return rr
		}
	}
	owner, _, _ := dns.UnpackDomainName(record, 0) // AppendName has checked it
	return &dns.RFC3597{Hdr: dns.RR_Header{Name: owner, Rrtype: r.Type, Class: r.Class, Ttl: r.TTL}, Rdata: hex.EncodeToString(data)}
}
