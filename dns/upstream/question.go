package upstream

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync"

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
	buf := make([]byte, 256)
	n, err := dns.PackDomainName(name, buf, 0, nil, false)
	if err != nil {
		return nil, fmt.Errorf("name %q: %w", name, err)
	}
	return buf[:n:n], nil
}

// key returns the cache key: the name, the type and the flags.
func (q Question) key() []byte {
	b := append(make([]byte, 0, len(q.name)+3), q.name...)
	return append(binary.BigEndian.AppendUint16(b, q.qtype), keyFlags(q.do, q.cd))
}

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

// query builds a query message with RD and a random ID. It also sets AD, which asks for AD in the reply (RFC 6840
// section 5.7), so that all clients can share cached replies. If mixed is set, the name gets random letter case
// ("0x20"), which a forger must guess too.
func (q Question) query(mixed, edns bool) []byte {
	const rd, ad, cd, do = 1 << 8, 1 << 5, 1 << 4, 1 << 15
	b := make([]byte, headerSize, headerSize+len(q.name)+4+optSize)
	_, _ = rand.Read(b[:2]) // never fails
	flags := uint16(rd | ad)
	if q.cd {
		flags |= cd
	}
	binary.BigEndian.PutUint16(b[2:], flags)
	b[5] = 1 // one question
	b = append(b, q.name...)
	if mixed {
		mixCase(b[headerSize:])
	}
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

// questionIn returns the question section of one of our queries.
func questionIn(query []byte) []byte {
	if query[11] == 1 {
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

// mixCase randomizes the case of a name in wire format. Label lengths are below 64, so they are never letters.
func mixCase(name []byte) {
	random := make([]byte, len(name))
	_, _ = rand.Read(random) // never fails
	for i, c := range name {
		if isLower(c) && random[i]&1 == 1 {
			name[i] = c - 'a' + 'A'
		}
	}
}

func isLower(c byte) bool { return 'a' <= c && c <= 'z' }

// lowerName lower-cases a name in wire format in place.
func lowerName(name []byte) {
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			name[i] = c - 'A' + 'a'
		}
	}
}

// match says how well a reply matches a query.
type match int

const (
	mismatch  match = iota // not a reply to this query: late or forged
	otherCase              // ID and question match, except for letter case
	exactMatch
)

// matchReply compares a packed reply with its query. The question is never compressed, because nothing precedes it.
func matchReply(query, reply []byte) match {
	sent := questionIn(query)
	end := headerSize + len(sent)
	if len(reply) < end || !bytes.Equal(reply[:2], query[:2]) ||
		reply[2]&0xf8 != 0x80 || reply[4] != 0 || reply[5] != 1 { // QR, opcode QUERY, one question
		return mismatch
	}
	echoed := reply[headerSize:end]
	if bytes.Equal(sent, echoed) {
		return exactMatch
	}
	a, b := bytes.Clone(sent), bytes.Clone(echoed)
	lowerName(a[:len(a)-4])
	lowerName(b[:len(b)-4])
	if bytes.Equal(a, b) {
		return otherCase
	}
	return mismatch
}

// isTruncated reports whether a reply has TC set.
func isTruncated(reply []byte) bool { return reply[2]&2 != 0 }

// minLetters is how many letters a name needs for its random case to identify our query. Another client that mixes case
// matches it once in 4096 times, and must ask at the same moment.
const minLetters = 12

// loopDetector holds the exact spelling of each query that is waiting for an upstream. An incoming query with the same
// spelling is our own, forwarded back to us. An EDNS option would be more reliable, but forwarders drop options and
// keep the name.
//
// Names with few letters are not tracked. Such a loop joins its own flight and ends with the timeout. The zero value is
// ready to use.
type loopDetector struct {
	mu  sync.Mutex
	out map[string]*upstream // by name, type and class in wire format
}

// add tracks a query to u until release is called.
func (k *loopDetector) add(query []byte, u *upstream) (release func()) {
	spelled := string(questionIn(query))
	if !distinctive(spelled) {
		return func() {}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.out == nil {
		k.out = map[string]*upstream{}
	}
	k.out[spelled] = u
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.out, spelled)
	}
}

// find returns the upstream that must have sent a question back, or nil. The name is in wire format, in the case in
// which it arrived.
func (k *loopDetector) find(name []byte, qtype uint16) *upstream {
	b := binary.BigEndian.AppendUint16(bytes.Clone(name), qtype)
	b = binary.BigEndian.AppendUint16(b, dns.ClassINET)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.out[string(b)]
}

// distinctive reports whether a question has enough letters, in both cases, to be recognized.
func distinctive(spelled string) bool {
	lower, upper := 0, 0
	for i := range len(spelled) - 4 {
		switch c := spelled[i]; {
		case isLower(c):
			lower++
		case 'A' <= c && c <= 'Z':
			upper++
		}
	}
	return lower+upper >= minLetters && lower > 0 && upper > 0
}
