package dnssec

import (
	"time"

	"github.com/miekg/dns"
)

// correction returns what to add to this machine's time to get the time of signatures.
func (b *SignatureCache) correction() time.Duration {
	if b.Correction == nil {
		return 0
	}
	return b.Correction()
}

// byLocalClock returns a copy whose Renew can be compared with this machine's time.
func (s Signed) byLocalClock(correction time.Duration) *Signed {
	s.Renew = s.Renew.Add(-correction)
	return &s
}

// IsTimely reports whether all signatures in the reply to a request are valid now. If not, the clock of that server is
// wrong, or this one.
func IsTimely(reply []byte, now time.Time) bool {
	messages, _ := unpackMessages(reply) // [SignatureCache.AcceptReply] reports a damaged reply
	for _, m := range messages {
		for _, rr := range m.Answer {
			if sig, is := rr.(*dns.RRSIG); is && !sig.ValidityPeriod(now) {
				return false
			}
		}
	}
	return true
}
