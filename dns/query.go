package dns

import (
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"

	"muster/dns/internal/wire"
)

// query is a parsed query message.
type query struct {
	msg      *dns.Msg // header and question only
	question dns.Question
	head     []byte // the header and the question as they were sent
	end      int    // offset after the question
	edns     wire.EDNS
	ad       bool // as in wire.Header
	client   netip.Addr
	udp      bool
	size     int  // size limit of a UDP reply
	room     int  // see resolve.Question
	foreign  bool // the name turned out to be outside our zones
	recursed bool // the answer for one of our names needed the recursors
	returns  int  // how often an alias has led back into our zones
	cookie   checkedCookie
}

// readQuery parses a message that is not a response. A code other than NOERROR means that it gets only an error reply.
func readQuery(h wire.Header, msg []byte) (*query, int) {
	switch {
	case h.Opcode != dns.OpcodeQuery:
		return nil, dns.RcodeNotImplemented
	case h.Counts[0] > 1 || h.Counts[1] > 0 || h.Counts[2] > 1 || h.Counts[3] > 2:
		// IXFR carries an SOA in the authority section; OPT and TSIG may both be present.
		return nil, dns.RcodeFormatError
	}
	q := &query{end: wire.HeaderSize, ad: h.AD, msg: &dns.Msg{MsgHdr: dns.MsgHdr{Id: h.ID, RecursionDesired: h.RD, CheckingDisabled: h.CD}}}
	if h.Counts[0] == 1 && !q.readQuestion(msg) {
		return nil, dns.RcodeFormatError
	}
	e, ok := wire.ReadEDNS(msg, q.end, h.Counts)
	if !ok || h.Counts[0] == 0 && e.Cookie == nil {
		return nil, dns.RcodeFormatError
	}
	q.edns = e
	return q, dns.RcodeSuccess
}

// readQuestion parses the question. Its name is the first in the message, so it cannot be compressed (RFC 1035 section
// 4.1.4).
func (q *query) readQuestion(msg []byte) bool {
	end, compressed, ok := wire.SkipName(msg, wire.HeaderSize)
	if !ok || compressed || len(msg) < end+4 {
		return false
	}
	name, _, err := dns.UnpackDomainName(msg, wire.HeaderSize)
	if err != nil {
		return false
	}
	q.question = dns.Question{Name: name, Qtype: binary.BigEndian.Uint16(msg[end:]), Qclass: binary.BigEndian.Uint16(msg[end+2:])}
	q.msg.Question = []dns.Question{q.question}
	q.end, q.head = end+4, msg[:end+4]
	return true
}

// empty reports whether the query has no question and asks for a cookie only (RFC 7873 section 5.4).
func (q *query) empty() bool { return len(q.msg.Question) == 0 }

// limit returns the size limit of the reply.
func (q *query) limit() int {
	if q.udp {
		return q.size
	}
	return dns.MaxMsgSize
}

// simpleQuery is a query in the form that nearly every client sends: one question of class IN, and at most a valid
// OPT record. All others take the slow path.
type simpleQuery struct {
	key   [wire.MaxName + 2]byte // lower-case name in wire format, then the type
	name  int                    // length of the name
	qtype uint16
	edns  wire.EDNS // its options share the query's memory, which the reply overwrites

	cookie  checkedCookie
	options []byte // the reply's options, except for extended errors
}

// optSize returns the size of the reply's OPT record with the packed extended errors, or 0 if there is none.
func (q *simpleQuery) optSize(errors []byte) int {
	if !q.edns.Present {
		return 0
	}
	return wire.EmptyOPTSize + len(q.options) + len(errors)
}

// putOPT ends the reply in msg[:n] with its OPT record, if the query had one, and returns the reply's size. msg must
// have room for it.
func (q *simpleQuery) putOPT(msg []byte, n int, errors []byte) int {
	if !q.edns.Present {
		return n
	}
	addCount(msg[10:], 1)
	return len(wire.AppendOPT(msg[:n], q.edns.DO, q.options, errors))
}

// wireKey returns the cache key: query name and type.
func (q *simpleQuery) wireKey() []byte { return q.key[:q.name+2] }

// end returns the offset after the question.
func (q *simpleQuery) end() int { return wire.HeaderSize + q.name + 4 }

// read parses a query and reports whether it is simple. readQuery must accept every such query with the same result.
func (q *simpleQuery) read(msg []byte) bool {
	const smallest = wire.HeaderSize + 1 + 4
	if len(msg) < smallest ||
		msg[2]&0xf8 != 0 || msg[3]&0x0f != 0 || // QR, opcode or rcode is set
		binary.BigEndian.Uint32(msg[4:]) != 1<<16 || // one question, no answers
		binary.BigEndian.Uint32(msg[8:])&^1 != 0 { // no authority, at most one additional record
		return false
	}
	end := wire.HeaderSize
	for msg[end] != 0 {
		if msg[end] > wire.MaxLabel {
			return false
		}
		if end += 1 + int(msg[end]); end >= len(msg) {
			return false
		}
	}
	end++
	q.name = end - wire.HeaderSize
	if q.name > wire.MaxName || len(msg) < end+4 || binary.BigEndian.Uint16(msg[end+2:]) != 1 {
		return false
	}
	foldInto(q.key[:], msg[wire.HeaderSize:end])
	q.key[q.name], q.key[q.name+1] = msg[end], msg[end+1]
	q.qtype = binary.BigEndian.Uint16(msg[end:])
	return q.readOPT(msg[end+4:], msg[11] == 1)
}

// readOPT parses what follows the question: an OPT record if the header announces one, otherwise nothing.
func (q *simpleQuery) readOPT(rest []byte, expected bool) bool {
	q.edns = wire.EDNS{}
	if !expected {
		return len(rest) == 0
	}
	if len(rest) < wire.EmptyOPTSize || rest[0] != 0 || rest[1] != 0 || rest[2] != 41 ||
		rest[5] != 0 || rest[6] != 0 || // extended code, version
		int(binary.BigEndian.Uint16(rest[9:])) != len(rest)-wire.EmptyOPTSize {
		return false
	}
	q.edns.Present, q.edns.Size, q.edns.DO = true, binary.BigEndian.Uint16(rest[3:]), rest[7]&0x80 != 0
	if len(rest) > wire.EmptyOPTSize {
		q.edns.ReadOptions(rest[wire.EmptyOPTSize:])
	}
	return !q.edns.Malformed
}

// foldInto copies a name in wire format and lower-cases it. Label lengths are below 'A', so they are unchanged.
func foldInto(dst, name []byte) {
	i := 0
	for ; i+8 <= len(name); i += 8 {
		x := binary.LittleEndian.Uint64(name[i:])
		// In each byte, bit 7 of (low7 + 0x80-c) is set if low7 >= c.
		const ones, low7 = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
		low := x & low7
		letters := (low + ones*(0x80-'A')) &^ (low + ones*(0x80-'Z'-1)) &^ x & (ones << 7)
		binary.LittleEndian.PutUint64(dst[i:], x|letters>>2)
	}
	for ; i < len(name); i++ {
		c := name[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst[i] = c
	}
}

// IsSimpleQuery reports whether a message has the form that a [Cache] can answer.
func IsSimpleQuery(msg []byte) bool { return new(simpleQuery).read(msg) }
