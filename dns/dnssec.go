package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
	"muster/dns/cookie"
	"muster/dns/dnssec"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

// errNoSignature means that a signature is not cached and cannot be made here.
var errNoSignature = errors.New("the signature is not cached")

const (
	// signingWait limits the wait for a server to sign an answer.
	signingWait = 2 * time.Second
	// signingPause is how long only cached signatures are used after a server failed to answer.
	signingPause = time.Second
)

// resolveSigned answers a query that has DO set. Names in the answer are lower case, so that one signature fits every
// spelling. That matters for names in record data that validators do not fold (RFC 9460).
func (h *Handler) resolveSigned(ctx context.Context, set *settings, q resolve.Question, view resolve.View) resolve.Answer {
	q.Name, q.Signed = catalog.Fold(q.Name), true
	a := h.findSigned(ctx, set, q, view)
	if a.Rcode != dns.RcodeServerFailure {
		h.signed.add(q)
	}
	return a
}

func (h *Handler) findSigned(ctx context.Context, set *settings, q resolve.Question, view resolve.View) resolve.Answer {
	a := set.resolver.Resolve(q, view, h.rng)
	now := time.Now()
	s := resolve.Signer{Resolver: set.resolver, View: view, Rand: h.rng, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
		return h.signatures.Sign(view.Signing.Keys, set, now)
	}}
	if view.Signing.Ask != nil {
		return h.fetchSignatures(ctx, q, a, &s, now)
	}
	return h.signedOrFailure(s.Sign(q.Name, q.Type, q.UDP, &a), a)
}

// signedOrFailure returns the answer if err is nil, or else the matching SERVFAIL.
func (h *Handler) signedOrFailure(err error, a resolve.Answer) resolve.Answer {
	switch {
	case err == nil:
		return a
	case errors.Is(err, dnssec.ErrBusy):
		h.metrics.Unsigned(metrics.UnsignedBusy)
		return resolve.Failed(resolve.SigningBusy)
	case errors.Is(err, errNoSignature):
		h.metrics.Unsigned(metrics.UnsignedNoServer)
		return resolve.Failed(resolve.NotSigned)
	}
	h.metrics.Unsigned(metrics.UnsignedError)
	h.log.Error("dns answer not signed", "error", err)
	return resolve.Failed(resolve.InternalError)
}

// fetchSignatures signs an answer on an agent without private keys. It uses cached signatures, and asks a server if any
// is missing or old. Signatures are cached by RRset content, so they fit for as long as the records are the same.
func (h *Handler) fetchSignatures(ctx context.Context, q resolve.Question, a resolve.Answer, s *resolve.Signer, now time.Time) resolve.Answer {
	old := false
	s.Get = func(set dnssec.Set) (*dnssec.Signed, error) {
		signed := h.signatures.Lookup(s.View.Signing.Keys, set, now)
		if signed == nil {
			return nil, errNoSignature
		}
		old = old || !now.Before(signed.Renew)
		return signed, nil
	}
	own := a
	err := s.Sign(q.Name, q.Type, q.UDP, &own)
	if err == nil && !old {
		return own
	}
	reply := h.requestSigned(ctx, s.View.Signing, q, now)
	if reply == nil {
		return h.signedOrFailure(err, own)
	}
	h.signatures.Learn(s.View.Signing.Keys, reply, now)
	again := a
	if s.Sign(q.Name, q.Type, q.UDP, &again) == nil {
		return again
	}
	// The server has newer rows or another configuration. Its answer can be used unless ACLs restrict this agent.
	if reply.Rcode == dns.RcodeServerFailure || !s.View.Access.Unrestricted() {
		return h.signedOrFailure(errNoSignature, own)
	}
	return resolve.Answer{
		Rcode: reply.Rcode, Authoritative: reply.Authoritative, Answer: reply.Answer, Ns: reply.Ns, Extra: withoutOPT(reply.Extra), Signed: true,
	}
}

// requestSigned asks a server for the signed answer. It returns nil on failure.
func (h *Handler) requestSigned(ctx context.Context, to *resolve.Signing, q resolve.Question, now time.Time) *dns.Msg {
	if now.UnixNano() < h.signingPausedUntil.Load() {
		return nil
	}
	m := new(dns.Msg).SetQuestion(q.Name, q.Type)
	m.RecursionDesired = false // this agent asks its own recursors for names outside our zones
	m.SetEdns0(dns.MaxMsgSize, true)
	query, err := m.Pack()
	if err != nil {
		h.log.Error("cannot encode the query for DNSSEC signatures", "name", q.Name, "error", err)
		return nil
	}
	select {
	case h.forwards <- struct{}{}:
		defer func() { <-h.forwards }()
	default:
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, signingWait)
	defer cancel()
	reply := new(dns.Msg)
	msg, err := to.Ask(ctx, query)
	if err == nil {
		err = reply.Unpack(msg)
	}
	if err != nil {
		h.signingPausedUntil.Store(now.Add(signingPause).UnixNano())
		h.log.Debug("cannot get DNSSEC signatures from a server", "error", err)
		return nil
	}
	return reply
}

func withoutOPT(records []dns.RR) []dns.RR {
	out := make([]dns.RR, 0, len(records))
	for _, rr := range records {
		if rr.Header().Rrtype != dns.TypeOPT {
			out = append(out, rr)
		}
	}
	return out
}

// neverRenew is the renewal delay for answers that have no signature although the client set DO.
const neverRenew = 100 * 365 * 24 * time.Hour

// usualOPT is the room that a signed response leaves for OPT: enough for a cookie, which most validators send, and an
// extended error.
const usualOPT = wire.EmptyOPTSize + 4 + cookie.ReplySize + wire.ErrorSize

// addSignatures adds cached signatures to an answer. ok is false if one is missing or due for renewal; only the slow
// path signs.
func (c *Cache) addSignatures(q resolve.Question, a *resolve.Answer, deps *resolve.Dependencies) (renew time.Time, ok bool) {
	s := resolve.Signer{Resolver: c.set.resolver, View: c.view, Rand: c.h.rng, Deps: deps, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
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
		if !wire.FitSigned(m, wire.UDPSize-usualOPT) {
			a.Extra = m.Extra // with more glue, every query would take the slow path
		}
	}
	if n := trailingAddresses(a); n > 1 {
		shares := make([]balance.Share, n)
		deps.Draws = []resolve.Draw{{Owner: a.Answer[len(a.Answer)-1].Header().Name, Shares: shares, Keep: n}}
	}
	return s.Renew, true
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

func (s *signedQuestions) slot(q *simpleQuery) (*atomic.Uint64, uint64) {
	hash := maphash.Bytes(s.seed, q.wireKey())
	return &s.slots[hash%uint64(len(s.slots))], hash
}

func (s *signedQuestions) has(q *simpleQuery) bool {
	slot, hash := s.slot(q)
	return slot.Load() == hash
}

// add records a question. Its name must be lower case.
func (s *signedQuestions) add(q resolve.Question) {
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

// rejectIfBusy replaces the query in msg by SERVFAIL if it needs a signed denial and the signing budget is exhausted.
// The slow path would give the same reply, at the cost of about a hundred cache hits. If ok is false, the query is
// unchanged.
func (c *Cache) rejectIfBusy(msg []byte, client netip.Addr) (size int, ok bool) {
	if c.h.signatures.Admits(c.now) {
		return 0, false
	}
	if _, _, ok = c.absent(); !ok {
		return 0, false
	}
	if _, refused := refuseType(c.query.qtype); refused {
		return 0, false
	}
	var to replyParams
	c.fillParams(&to, client)
	q, why := &c.query, resolve.Reason{Kind: resolve.SigningBusy}
	errors := c.extendedError(why.Code(), &why, q.end(), &to, client)
	if q.end()+q.optSize(errors) > to.limit {
		return 0, false
	}
	head := [wire.HeaderSize]byte{2: 1 << 7, 3: dns.RcodeServerFailure, 5: 1} // a response with one question
	writeHeader(msg, head[:], to.recursion)
	size = c.rateLimit(msg, q.putOPT(msg, q.end(), errors), dns.RcodeServerFailure, client)
	c.h.metrics.Unsigned(metrics.UnsignedBusy)
	if size > 0 {
		c.h.metrics.Query(metrics.Miss, dns.TypeToString[q.qtype], wire.RcodeName(dns.RcodeServerFailure), time.Since(c.now))
		c.log(metrics.Miss, msg, client, dns.RcodeServerFailure, &why)
	}
	return size, true
}
