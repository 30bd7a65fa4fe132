package upstream

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/miekg/dns"
)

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
