package upstream

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"github.com/miekg/dns"
)

const (
	// headerSize is the size of a message header (RFC 1035 section 4.1.1).
	headerSize = 12
	// payloadSize is the announced UDP payload size. It crosses every common path without fragmentation.
	payloadSize = 1232
)

// Question is a question of class IN for the upstreams. It is immutable.
type Question struct {
	spelled []byte // the name in wire format, in the client's letter case
	name    []byte // the same in lower case
	qtype   uint16
	do, cd  bool
}

// NewQuestion converts a client's question and its DO and CD flags.
func NewQuestion(q dns.Question, do, cd bool) (Question, error) {
	spelled, err := wireName(q.Name)
	if err != nil {
		return Question{}, err
	}
	name := bytes.Clone(spelled)
	lowerName(name)
	return Question{spelled: spelled, name: name, qtype: q.Qtype, do: do, cd: cd}, nil
}

// wireName packs a name without changing its case.
func wireName(name string) ([]byte, error) {
	buf := make([]byte, len(name)+1)
	n, err := dns.PackDomainName(name, buf, 0, nil, false)
	if err == nil && n == 0 {
		err = dns.ErrFqdn
	}
	if err != nil {
		return nil, fmt.Errorf("name %q: %w", name, err)
	}
	return buf[:n:n], nil
}

// text returns the name in lower case, for people.
func (q Question) text() string {
	name, _, _ := dns.UnpackDomainName(q.name, 0) // it was packed from a valid name
	return name
}

// key returns the cache key: the name, the type and the flags.
func (q Question) key() []byte {
	b := append(make([]byte, 0, len(q.name)+keySuffix), q.name...)
	return append(binary.BigEndian.AppendUint16(b, q.qtype), keyFlags(q.do, q.cd))
}

// keySuffix is the size of a cache key without its name.
const keySuffix = 3

// keyFlags returns the last byte of a cache key.
func keyFlags(do, cd bool) (flags byte) {
	if do {
		flags |= 1
	}
	if cd {
		flags |= 2
	}
	return flags
}

// optSize is the size of the OPT record at the end of a query.
const optSize = 11

// query builds a query message with a random ID. It sets AD, which asks for AD in the reply (RFC 6840 section 5.7), so
// that all clients can share cached replies.
//
// The name is in lower case. Random case would be more for a forger to guess, but an upstream that compares names by
// case answers NXDOMAIN to it, and nothing tells that from a true answer.
func (q Question) query(recurse, edns bool) []byte {
	const rd, ad, cd, do = 1 << 8, 1 << 5, 1 << 4, 1 << 15
	b := make([]byte, headerSize, headerSize+len(q.name)+4+optSize)
	_, _ = rand.Read(b[:2]) // never fails
	flags := uint16(ad)
	if recurse {
		flags |= rd
	}
	if q.cd {
		flags |= cd
	}
	binary.BigEndian.PutUint16(b[2:], flags)
	b[5] = 1 // one question
	b = append(b, q.name...)
	b = binary.BigEndian.AppendUint16(b, q.qtype)
	b = binary.BigEndian.AppendUint16(b, dns.ClassINET)
	if !edns {
		return b
	}
	b[11] = 1        // one additional record
	b = append(b, 0) // OPT: owner, type, size, flags, no options
	b = binary.BigEndian.AppendUint16(b, dns.TypeOPT)
	b = binary.BigEndian.AppendUint16(b, payloadSize)
	flags = 0
	if q.do {
		flags = do
	}
	return append(b, 0, 0, byte(flags>>8), 0, 0, 0)
}

// hasOPT reports whether one of our queries has an OPT record.
func hasOPT(query []byte) bool { return query[11] == 1 }

// questionIn returns the question section of one of our queries.
func questionIn(query []byte) []byte {
	if hasOPT(query) {
		return query[headerSize : len(query)-optSize]
	}
	return query[headerSize:]
}

// withoutOPT returns a copy of a query without EDNS.
func withoutOPT(query []byte) []byte {
	noEDNS := bytes.Clone(query[:headerSize+len(questionIn(query))])
	noEDNS[11] = 0
	return noEDNS
}

// lowerName lower-cases a name in wire format in place.
func lowerName(name []byte) {
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			name[i] = c - 'A' + 'a'
		}
	}
}

// matches reports whether a packet is the reply to a query. The question is never compressed, because nothing precedes
// it. Its letter case may differ. Some servers leave it out of an error reply.
func matches(query, reply []byte) bool {
	if len(reply) < headerSize || !bytes.Equal(reply[:2], query[:2]) || reply[2]&0xf8 != 0x80 { // QR, opcode QUERY
		return false
	}
	questions := binary.BigEndian.Uint16(reply[4:])
	if questions == 0 {
		return !isFinal(rcodeOf(reply))
	}
	sent := questionIn(query)
	if questions != 1 || len(reply) < headerSize+len(sent) {
		return false
	}
	echoed := reply[headerSize : headerSize+len(sent)]
	if !bytes.Equal(sent, echoed) {
		echoed = bytes.Clone(echoed)
		lowerName(echoed[:len(echoed)-4])
	}
	return bytes.Equal(sent, echoed)
}

// rcodeOf returns the part of a reply's rcode that is in its header.
func rcodeOf(reply []byte) int { return int(reply[3] & 0xf) }

// isFinal reports whether an rcode answers the question. After any other, the next upstream is asked.
func isFinal(rcode int) bool { return rcode == dns.RcodeSuccess || rcode == dns.RcodeNameError }

// isTruncated reports whether a reply has TC set.
func isTruncated(reply []byte) bool { return reply[2]&2 != 0 }
