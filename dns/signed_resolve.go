package dns

import (
	"context"
	"errors"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/dnssec"
	"muster/metrics"
)

const (
	// signingWait limits the wait for a server to sign an answer.
	signingWait = 2 * time.Second
	// signingPause is how long only cached signatures are used after a server failed to answer.
	signingPause = time.Second
)

// resolveSigned answers a query that has DO set. Names in the answer are lower case, so that one signature fits every
// spelling. That matters for names in record data that validators do not fold (RFC 9460).
func (h *Handler) resolveSigned(ctx context.Context, set *settings, q Question, view View) Answer {
	q.Name, q.Signed = catalog.Fold(q.Name), true
	a := h.findSigned(ctx, set, q, view)
	if a.Rcode != dns.RcodeServerFailure {
		h.signed.add(q)
	}
	return a
}

func (h *Handler) findSigned(ctx context.Context, set *settings, q Question, view View) Answer {
	a := set.resolver.Resolve(q, view, h.rng)
	now := time.Now()
	s := Signer{Resolver: set.resolver, View: view, Rand: h.rng, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
		return h.signatures.Sign(view.Signing.Keys, set, now)
	}}
	if view.Signing.Ask != nil {
		return h.fetchSignatures(ctx, q, a, &s, now)
	}
	return h.signedOrFailure(s.Sign(q.Name, q.Type, q.UDP, &a), a)
}

// signedOrFailure returns the answer if err is nil, or else the matching SERVFAIL.
func (h *Handler) signedOrFailure(err error, a Answer) Answer {
	switch {
	case err == nil:
		return a
	case errors.Is(err, dnssec.ErrBusy):
		h.metrics.Unsigned(metrics.UnsignedBusy)
		return Failed(SigningBusy)
	case errors.Is(err, errNoSignature):
		h.metrics.Unsigned(metrics.UnsignedNoServer)
		return Failed(NotSigned)
	}
	h.metrics.Unsigned(metrics.UnsignedError)
	h.log.Error("dns answer not signed", "error", err)
	return Failed(InternalError)
}

// fetchSignatures signs an answer on an agent without private keys. It uses cached signatures, and asks a server if any
// is missing or old. Signatures are cached by RRset content, so they fit for as long as the records are the same.
func (h *Handler) fetchSignatures(ctx context.Context, q Question, a Answer, s *Signer, now time.Time) Answer {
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
	return Answer{
		Rcode: reply.Rcode, Authoritative: reply.Authoritative, Answer: reply.Answer, Ns: reply.Ns, Extra: withoutOPT(reply.Extra), Signed: true,
	}
}

// requestSigned asks a server for the signed answer. It returns nil on failure.
func (h *Handler) requestSigned(ctx context.Context, to *Signing, q Question, now time.Time) *dns.Msg {
	if now.UnixNano() < h.signingPausedUntil.Load() {
		return nil
	}
	m := new(dns.Msg).SetQuestion(q.Name, q.Type)
	m.RecursionDesired = false // this agent asks its own recursors for names outside our zones
	m.SetEdns0(dns.MaxMsgSize, true)
	query, err := m.Pack()
	if err != nil {
		h.log.Error("question for signatures does not pack", "name", q.Name, "error", err)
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
		h.log.Debug("no server signs answers", "error", err)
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
