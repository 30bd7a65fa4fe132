// Package wire reads and edits DNS messages in wire format: headers, names, EDNS options, padding and truncation. It
// knows nothing of the catalog or of sockets.
package wire

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

const (
	// MaxName and MaxLabel are the size limits of a name and a label (RFC 1035 section 2.3.4).
	MaxName, MaxLabel = 255, 63
	// RecordFixed is the size of a record's fields between its owner and its data.
	RecordFixed = 10
)

// SkipName returns the end of the name at off. A compression pointer ends the name and is not followed.
func SkipName(msg []byte, off int) (end int, compressed, ok bool) {
	for start := off; off < len(msg); {
		n := int(msg[off])
		switch {
		case n == 0:
			return off + 1, false, off+1-start <= MaxName
		case n >= 0xc0:
			return off + 2, true, off+2 <= len(msg)
		case n > MaxLabel:
			return 0, false, false // obsolete label types (RFC 6891 section 5)
		}
		off += 1 + n
	}
	return 0, false, false
}

// SkipQuestions returns the end of the question section.
func SkipQuestions(msg []byte, questions uint16) (end int, ok bool) {
	end = HeaderSize
	for range questions {
		name, _, ok := SkipName(msg, end)
		if !ok || name+4 > len(msg) {
			return 0, false
		}
		end = name + 4
	}
	return end, true
}

// Record is a resource record in a message. Data shares the message's memory.
type Record struct {
	root  bool // the owner is the root
	Type  uint16
	Class uint16
	TTL   uint32
	Data  []byte
}

// NextRecord parses the record at off and returns its end.
func NextRecord(msg []byte, off int) (r Record, end int, ok bool) {
	fixed, _, ok := SkipName(msg, off)
	if !ok || len(msg) < fixed+RecordFixed {
		return r, 0, false
	}
	r = Record{
		root: msg[off] == 0, Type: binary.BigEndian.Uint16(msg[fixed:]),
		Class: binary.BigEndian.Uint16(msg[fixed+2:]), TTL: binary.BigEndian.Uint32(msg[fixed+4:]),
	}
	data := fixed + RecordFixed
	end = data + int(binary.BigEndian.Uint16(msg[fixed+8:]))
	if end > len(msg) {
		return r, 0, false
	}
	r.Data = msg[data:end]
	return r, end, true
}

// RcodeName returns the mnemonic of a response code, or its number if it has none.
func RcodeName(code int) string {
	if code == dns.RcodeBadVers {
		return "BADVERS" // miekg/dns calls 16 BADSIG
	}
	if name, ok := dns.RcodeToString[code]; ok {
		return name
	}
	return strconv.Itoa(code)
}

// HeaderSize is the size of a message header (RFC 1035 section 4.1.1).
const HeaderSize = 12

// Header is a parsed message header.
type Header struct {
	ID       uint16
	Response bool
	Opcode   int
	RD, CD   bool
	AD       bool      // the client wants AD in a validated reply (RFC 6840 section 5.7)
	Counts   [4]uint16 // questions, answers, authority, additional
}

// ErrorReply returns the reply to a query that cannot be answered. It has a header, and an OPT record if the query had
// a readable one. Without OPT the client would conclude that we do not support EDNS.
func (h Header) ErrorReply(msg []byte, rcode int) *dns.Msg {
	m := &dns.Msg{MsgHdr: dns.MsgHdr{Id: h.ID, Response: true, Opcode: h.Opcode, RecursionDesired: h.RD, Rcode: rcode}}
	if e := FindEDNS(h, msg); e.Present {
		m.Extra = []dns.RR{NewOPT(e.DO)}
	}
	return m
}

// ReadHeader parses the header of a message. ok is false if b is shorter than a header.
func ReadHeader(b []byte) (h Header, ok bool) {
	if len(b) < HeaderSize {
		return h, false
	}
	bits := binary.BigEndian.Uint16(b[2:])
	h = Header{
		ID: binary.BigEndian.Uint16(b), Response: bits&(1<<15) != 0, Opcode: int(bits>>11) & 0xf,
		RD: bits&(1<<8) != 0, CD: bits&(1<<4) != 0, AD: bits&(1<<5) != 0,
	}
	for i := range h.Counts {
		h.Counts[i] = binary.BigEndian.Uint16(b[4+2*i:])
	}
	return h, true
}

// Flags in the third and fourth byte of a header.
const (
	BitRD, BitTC, BitAA = 1 << 0, 1 << 1, 1 << 2
	BitCD, BitAD, BitRA = 1 << 4, 1 << 5, 1 << 7
)

// MaxTTL is the largest valid TTL (RFC 2181 section 8).
const MaxTTL = 1<<31 - 1

// DoHPath is the only path that DNS over HTTPS serves. A DNS client must not reach anything else.
const DoHPath = "/dns-query"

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
	const maxAllowed = 255
	var out []string
	for len(text) > maxAllowed {
		out = append(out, text[:maxAllowed])
		text = text[maxAllowed:]
	}
	out = append(out, text)
	for i, s := range out {
		out[i] = strings.ReplaceAll(s, `\`, `\\`)
	}
	return out
}

// AddCount adds n to a big-endian 16-bit field.
func AddCount(count []byte, n int) {
	binary.BigEndian.PutUint16(count, binary.BigEndian.Uint16(count)+uint16(n))
}
