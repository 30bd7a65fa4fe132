package dnssec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// An agent without private keys sends its RRsets to a server, which returns their signatures. A request and its reply
// are JSON arrays with one DNS message per RRset. In a request, the answer section has the records and the question is
// [Set.Denies]. In a reply, the answer section has the signatures. REFUSED means that the server does not confirm the
// records, and SERVFAIL that it is busy.

// maxRequestSets is more than the RRsets of any answer.
const maxRequestSets = 32

// PackRequest returns the request for the signatures of the RRsets of one answer.
func PackRequest(sets []Set) ([]byte, error) {
	messages := make([]*dns.Msg, len(sets))
	for i, s := range sets {
		messages[i] = &dns.Msg{Answer: s.Records}
		if s.Denies.Name != "" {
			messages[i].Question = []dns.Question{s.Denies}
		}
	}
	return packMessages(messages)
}

// AnswerRequest signs the requested RRsets that confirm accepts. confirm sets their Zone and Synthetic.
func (b *SignatureCache) AnswerRequest(k *Keys, request []byte, confirm func(*Set) bool, now time.Time) ([]byte, error) {
	messages, err := unpackMessages(request)
	if err != nil {
		return nil, err
	}
	for i, m := range messages {
		s, reply := Set{Records: m.Answer}, new(dns.Msg)
		if len(m.Question) > 0 {
			s.Denies = m.Question[0]
		}
		messages[i] = reply
		if !dns.IsRRset(s.Records) || !confirm(&s) {
			reply.Rcode = dns.RcodeRefused
			continue
		}
		switch signed, err := b.Sign(k, s, now); {
		case errors.Is(err, ErrBusy):
			reply.Rcode = dns.RcodeServerFailure
		case err != nil:
			return nil, err
		default:
			reply.Answer = signed.Signatures
		}
	}
	return packMessages(messages)
}

// AcceptReply caches the signatures in the reply to a request. It returns the RRsets that the server does not confirm
// or signs with another key, and [ErrBusy] if the server has left some for later.
func (b *SignatureCache) AcceptReply(k *Keys, sets []Set, reply []byte, now time.Time) (refused []Set, err error) {
	messages, err := unpackMessages(reply)
	if err != nil {
		return nil, err
	}
	if len(messages) != len(sets) {
		return nil, fmt.Errorf("the server has answered for %d of %d record sets", len(messages), len(sets))
	}
	for i, m := range messages {
		if m.Rcode == dns.RcodeServerFailure {
			err = ErrBusy
		} else if !b.accept(k, sets[i], m.Answer, now) {
			refused = append(refused, sets[i])
		}
	}
	return refused, err
}

// accept caches the signatures of an RRset if that of the active key verifies. All keys sign the DNSKEY set, and
// another one may have the same tag, so accept tries each signature with that tag.
func (b *SignatureCache) accept(k *Keys, s Set, signatures []dns.RR, now time.Time) bool {
	if len(s.Records) == 0 || !allSignatures(signatures) {
		return false
	}
	for _, rr := range signatures {
		if sig := rr.(*dns.RRSIG); k.hasActiveTag(sig) && sig.ValidityPeriod(now) && b.verifies(k, s, sig, now) {
			_, err := b.store(k, s, signatures)
			return err == nil
		}
	}
	return false
}

// verifies reports whether the active key has made a signature. Verifying costs as much as signing, so synthetic RRsets
// are charged to their budget.
func (b *SignatureCache) verifies(k *Keys, s Set, sig *dns.RRSIG, now time.Time) bool {
	began := time.Now()
	err := sig.Verify(k.keys[k.active].at(s.Zone), s.Records)
	if s.Synthetic {
		reserved, _ := b.syntheticBudget.take(now)
		b.syntheticBudget.took(reserved, time.Since(began))
	}
	return err == nil
}

func allSignatures(records []dns.RR) bool {
	return !slices.ContainsFunc(records, func(rr dns.RR) bool { _, ok := rr.(*dns.RRSIG); return !ok })
}

func packMessages(messages []*dns.Msg) ([]byte, error) {
	packed := make([][]byte, len(messages))
	for i, m := range messages {
		m.Compress = true
		var err error
		if packed[i], err = m.Pack(); err != nil {
			return nil, fmt.Errorf("encode a record set: %w", err)
		}
	}
	return json.Marshal(packed)
}

func unpackMessages(data []byte) ([]*dns.Msg, error) {
	var packed [][]byte
	if err := json.Unmarshal(data, &packed); err != nil {
		return nil, fmt.Errorf("decode record sets: %w", err)
	}
	if len(packed) > maxRequestSets {
		return nil, fmt.Errorf("%d record sets, the limit is %d", len(packed), maxRequestSets)
	}
	messages := make([]*dns.Msg, len(packed))
	for i := range packed {
		messages[i] = new(dns.Msg)
		if err := messages[i].Unpack(packed[i]); err != nil {
			return nil, fmt.Errorf("decode record set %d: %w", i, err)
		}
	}
	return messages, nil
}
