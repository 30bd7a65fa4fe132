package wire

import (
	"encoding/binary"
	"time"

	"github.com/miekg/dns"
)

const (
	// paddedBlock is the block size of padded replies (RFC 8467 section 4.1).
	paddedBlock = 468
	// optionHeader is the size of an option's code and length.
	optionHeader = 4
)

// HopOptions are the EDNS options that concern the connection and do not affect the answer.
type HopOptions struct {
	Padding   bool // RFC 7830
	Keepalive bool // RFC 7828
}

// StripHopOptions returns a copy of the query in buf without its hop options, so that the cache can answer it. It
// returns the query itself if it has no hop options, has other options too, or does not fit buf.
func StripHopOptions(query, buf []byte) ([]byte, HopOptions) {
	var w HopOptions
	end, _, ok := SkipName(query, HeaderSize)
	opt := end + 4
	if !ok || len(query) <= opt+EmptyOPTSize || len(query) > len(buf) || query[11] != 1 || query[opt] != 0 ||
		binary.BigEndian.Uint16(query[opt+1:]) != dns.TypeOPT {
		return query, HopOptions{}
	}
	options := query[opt+EmptyOPTSize:]
	if int(binary.BigEndian.Uint16(query[opt+EmptyOPTSize-2:])) != len(options) {
		return query, HopOptions{}
	}
	for len(options) > 0 {
		if len(options) < optionHeader {
			return query, HopOptions{}
		}
		code, size := binary.BigEndian.Uint16(options), int(binary.BigEndian.Uint16(options[2:]))
		switch {
		case len(options) < optionHeader+size:
			return query, HopOptions{}
		case code == dns.EDNS0PADDING:
			w.Padding = true
		case code == dns.EDNS0TCPKEEPALIVE:
			w.Keepalive = true
		default:
			return query, HopOptions{}
		}
		options = options[optionHeader+size:]
	}
	n := copy(buf, query[:opt+EmptyOPTSize])
	buf[n-2], buf[n-1] = 0, 0
	return buf[:n], w
}

// Apply adds the options to the reply in msg[:n] and returns its new size. It does not change a reply that does not end
// in an OPT record, which means that the client has no EDNS or the reply has a TSIG.
func (w HopOptions) Apply(msg []byte, n int, idle time.Duration) int {
	if w == (HopOptions{}) {
		return n
	}
	at := lastOPT(msg[:n])
	if at == 0 {
		return n
	}
	if w.Keepalive && n+optionHeader+2 <= len(msg) {
		binary.BigEndian.PutUint16(msg[n:], dns.EDNS0TCPKEEPALIVE)
		binary.BigEndian.PutUint16(msg[n+2:], 2)
		binary.BigEndian.PutUint16(msg[n+4:], keepaliveUnits(idle))
		n += optionHeader + 2
	}
	if w.Padding && n+optionHeader <= len(msg) {
		size := min((n+optionHeader+paddedBlock-1)/paddedBlock*paddedBlock, dns.MaxMsgSize, len(msg))
		binary.BigEndian.PutUint16(msg[n:], dns.EDNS0PADDING)
		binary.BigEndian.PutUint16(msg[n+2:], uint16(size-n-optionHeader))
		clear(msg[n+optionHeader : size])
		n = size
	}
	binary.BigEndian.PutUint16(msg[at+EmptyOPTSize-2:], uint16(n-at-EmptyOPTSize))
	return n
}

// lastOPT returns the offset of the OPT record that ends a message, or 0.
func lastOPT(msg []byte) int {
	h, ok := ReadHeader(msg)
	if !ok {
		return 0
	}
	off, ok := SkipQuestions(msg, h.Counts[0])
	if !ok {
		return 0
	}
	at := 0
	for range int(h.Counts[1]) + int(h.Counts[2]) + int(h.Counts[3]) {
		var r Record
		start := off
		if r, off, ok = NextRecord(msg, off); !ok {
			return 0
		}
		at = 0
		if r.Type == dns.TypeOPT {
			at = start
		}
	}
	if off != len(msg) {
		return 0
	}
	return at
}

// Pad returns the reply, padded if the query was padded.
func Pad(reply, query []byte) []byte {
	h, ok := ReadHeader(query)
	if !ok || !FindEDNS(h, query).padding {
		return reply
	}
	msg := make([]byte, len(reply)+optionHeader+paddedBlock)
	n := copy(msg, reply)
	return msg[:HopOptions{Padding: true}.Apply(msg, n, 0)]
}
