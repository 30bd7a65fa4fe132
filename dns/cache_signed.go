package dns

import (
	"encoding/binary"
	"errors"
	"hash/maphash"
	"slices"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/dns/cookie"
	"muster/dns/dnssec"
	"muster/dns/internal/answers"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// usualOPT is the room that a signed response leaves for OPT: enough for a cookie, which most validators send, and an
// extended error.
const usualOPT = wire.EmptyOPTSize + 4 + cookie.ReplySize + wire.ErrorSize

// resolveSigned is [Handler.resolveSigned] with cached signatures. ok is false if the slow path must get one first.
func (b *builder) resolveSigned(q resolve.Question) (a resolve.Answer, ok bool) {
	return b.resolveSignedFrom(q, b.view)
}

func (b *builder) resolveSignedFrom(q resolve.Question, view resolve.View) (a resolve.Answer, ok bool) {
	signed, rng := signedQuestion(q), b.h.rng // randomness only affects the order
	a = b.set.resolver.ResolveTracked(signed, view, rng, b.deps)
	due := unsigned{index: view.Snapshot.Index}
	s := resolve.Signer{Resolver: b.set.resolver, View: view, Rand: rng, Deps: b.deps, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
		return b.cachedSignature(set, &due)
	}}
	switch err := s.Sign(q.Name, q.Type, &a); {
	case needsWholeAnswer(err, &a, &view):
		b.deps.Draws = nil
		return b.resolveSignedFrom(forWholeAnswer(q, view))
	case errors.Is(err, errNoServer):
		return b.resolveUnsigned(q)
	case err != nil:
		return a, false
	case !a.Signed:
		return a, true
	}
	if len(due.sets) > 0 {
		b.h.fetcher.later(due)
	}
	if b.h.fetcher != nil && mayBeShortened(&a, &view) {
		b.h.fetcher.wholeAnswer(b.set, signed, view) // only to have its signatures at hand
	}
	if hasType(a.Answer, dns.TypeSOA) {
		b.deps.PerReply = true // the signature covers the serial, which changes without a watch firing
	}
	if b.udp {
		m := &dns.Msg{Compress: true, Question: []dns.Question{{Name: q.Name, Qtype: q.Type, Qclass: dns.ClassINET}}, Answer: a.Answer, Ns: a.Ns, Extra: a.Extra}
		if !wire.FitSigned(m, wire.UDPSize-usualOPT) {
			a.Extra = m.Extra // with more glue, every query would take the slow path
		}
	}
	if draws := b.deps.Draws; len(draws) != 1 || len(draws[0].Shares) != trailingAddresses(&a) {
		b.deps.Draws = nil
	}
	return a, true
}

// datesCheck is how long a signed answer is cached before the dates of its signatures are checked again. They may have
// been made under a clock that was ahead, and has been set since.
const datesCheck = 30 * time.Second

// renewalCheck is how long a client agent caches an answer while it waits for new signatures.
const renewalCheck = time.Second

// cachedSignature returns the signatures of an RRset. A client agent uses those that are due for renewal, and notes them.
func (b *builder) cachedSignature(set dnssec.Set, due *unsigned) (*dnssec.Signed, error) {
	signed, client := b.h.signatures.Lookup(b.signing, set, b.now), b.h.fetcher
	switch {
	case signed != nil && b.now.Before(signed.Renew):
		b.deps.Until(b.now.Add(min(signed.Renew.Sub(b.now), datesCheck)))
		return signed, nil
	case client == nil:
		return nil, errNoSignature
	case signed != nil:
		due.sets = append(due.sets, set)
		b.deps.Until(b.now.Add(renewalCheck))
		return signed, nil
	case !client.down.Load():
		return nil, errNoSignature
	}
	b.deps.While(func(time.Time) bool { return client.down.Load() })
	if set.Optional {
		return &dnssec.Signed{Records: set.Records}, nil
	}
	return nil, errNoServer
}

// resolveUnsigned returns the answer that a client agent sends while no server signs.
func (b *builder) resolveUnsigned(q resolve.Question) (a resolve.Answer, ok bool) {
	if b.deps.Choice != nil { // the other answers may have a signature
		b.deps.PerReply = true
		return a, true
	}
	b.deps.Draws = nil
	q.AllAddresses = false // only a signature is a reason for the whole answer
	a = b.set.resolver.ResolveTracked(q, b.view, b.rng, b.deps)
	a.Unsigned = resolve.NotSigned
	return a, true
}

// trailingAddresses counts the address records of one owner at the end of an answer. They can be shuffled.
func trailingAddresses(a *resolve.Answer) int {
	if len(a.Answer) == 0 || len(a.Ns)+len(a.Extra) > 0 || a.Reason.Kind != resolve.OK {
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

func (s *signedQuestions) slot(q *answers.Query) (*atomic.Uint64, uint64) {
	hash := maphash.Bytes(s.seed, q.WireKey())
	return &s.slots[hash%uint64(len(s.slots))], hash
}

func (s *signedQuestions) has(q *answers.Query) bool {
	slot, hash := s.slot(q)
	return slot.Load() == hash
}

// add records a question. Its name must be lower case.
func (s *signedQuestions) add(q resolve.Question) {
	var p answers.Query
	end, err := dns.PackDomainName(q.Name, p.Key[:], 0, nil, false)
	if err != nil {
		return // such queries always take the slow path
	}
	p.NameLen = end
	binary.BigEndian.PutUint16(p.Key[end:], q.Type)
	slot, hash := s.slot(&p)
	slot.Store(hash)
}

// clockSetBack reports whether the clock jumped back so far that cached signatures may not be valid yet.
func clockSetBack(before, now time.Time) bool { return now.Unix() < before.Unix()-60 }
