package dns

import (
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"

	"muster/dns/internal/answers"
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

	forContainers bool // see ContainerWriter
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

// wantsTC reports whether an unsigned UDP reply gets TC if only a part of its records fits.
func (q *query) wantsTC(set *settings) bool {
	return set.marksTruncation(q.question.Qtype, q.msg.RecursionDesired, &q.edns)
}

// IsSimpleQuery reports whether a message has the form that a [Cache] can answer.
func IsSimpleQuery(msg []byte) bool { return new(answers.Query).Read(msg) }
