package dns

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/dns/balance"
	"muster/dns/dnssec"
)

// neverRenew is the renewal delay for answers that have no signature although the client set DO.
const neverRenew = 100 * 365 * 24 * time.Hour

// addSignatures adds cached signatures to an answer. ok is false if one is missing or due for renewal; only the slow
// path signs.
func (c *Cache) addSignatures(q Question, a *Answer, seen *Dependencies) (renew time.Time, ok bool) {
	s := Signer{Resolver: c.set.resolver, View: c.view, Rand: c.h.rng, Deps: seen, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
		signed := c.h.signatures.Lookup(c.signing.Keys, set, c.now)
		if signed == nil || !c.now.Before(signed.Renew) {
			return nil, errNoSignature
		}
		return signed, nil
	}}
	if s.Sign(q.Name, q.Type, q.UDP, a) != nil {
		return renew, false
	}
	if !a.Signed {
		return c.now.Add(neverRenew), true
	}
	if slices.ContainsFunc(a.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeSOA }) {
		return renew, false // the signature covers the serial, which changes without a watch firing
	}
	if c.udp {
		m := &dns.Msg{Compress: true, Question: []dns.Question{{Name: q.Name, Qtype: q.Type, Qclass: dns.ClassINET}}, Answer: a.Answer, Ns: a.Ns, Extra: a.Extra}
		if !FitSigned(m, UDPSize-denialOPT) {
			a.Extra = m.Extra // with more glue, every query would take the slow path
		}
	}
	if n := trailingAddresses(a); n > 1 {
		shares := make([]balance.Share, n)
		seen.Draws = []Draw{{a.Answer[len(a.Answer)-1].Header().Name, shares, n}}
	}
	return s.Renew, true
}

// trailingAddresses counts the address records of one owner at the end of an answer. They can be shuffled.
func trailingAddresses(a *Answer) int {
	if len(a.Answer) == 0 || len(a.Ns)+len(a.Extra) > 0 || a.Reason.Kind != OK {
		return 0
	}
	last := a.Answer[len(a.Answer)-1].Header()
	if last.Rrtype != dns.TypeA && last.Rrtype != dns.TypeAAAA {
		return 0
	}
	n := 0
	for _, rr := range slices.Backward(a.Answer) {
		if h := rr.Header(); h.Rrtype != last.Rrtype || h.Name != last.Name {
			break
		}
		n++
	}
	return n
}

// signedQuestions remembers which questions have had a signed answer. A failed search for cached signatures costs a
// worker more than a hundred cache hits, so it only tries for these. Entries overwrite each other; a false positive
// costs one search.
type signedQuestions struct {
	seed  maphash.Seed
	slots [1 << 14]atomic.Uint64
}

func (s *signedQuestions) slot(q *simpleQuery) (*atomic.Uint64, uint64) {
	hash := maphash.Bytes(s.seed, q.wireKey())
	return &s.slots[hash%uint64(len(s.slots))], hash
}

func (s *signedQuestions) has(q *simpleQuery) bool {
	slot, hash := s.slot(q)
	return slot.Load() == hash
}

// add records a question. Its name must be lower case.
func (s *signedQuestions) add(q Question) {
	var p simpleQuery
	end, err := dns.PackDomainName(q.Name, p.key[:], 0, nil, false)
	if err != nil {
		return // such queries always take the slow path
	}
	p.name = end
	binary.BigEndian.PutUint16(p.key[end:], q.Type)
	slot, hash := s.slot(&p)
	slot.Store(hash)
}

// clockSetBack reports whether the clock jumped back so far that cached signatures may not be valid yet.
func clockSetBack(before, now time.Time) bool { return now.Unix() < before.Unix()-60 }
