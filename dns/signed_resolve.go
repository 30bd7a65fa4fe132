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
	// signingWait bounds the wait for a server that signs an answer.
	signingWait = 2 * time.Second
	// signingPause is for how long no server is asked after one did not answer. Meanwhile there is what is kept.
	signingPause = time.Second
)

// resolveSigned answers a question of a client that wants signatures. Names in the answer are in lower case, so that one signature does for
// all spellings, also where none can be told apart from data (RFC 9460).
func (h *Handler) resolveSigned(ctx context.Context, set *settings, q Question, view View) Answer {
	q.Name, q.signed = catalog.Fold(q.Name), true
	a := h.findSigned(ctx, set, q, view)
	if a.Rcode != dns.RcodeServerFailure {
		h.signed.note(q)
	}
	return a
}

func (h *Handler) findSigned(ctx context.Context, set *settings, q Question, view View) Answer {
	a := set.resolver.Resolve(q, view, h.rng)
	now := time.Now()
	s := signer{resolver: set.resolver, view: view, rng: h.rng, get: func(set dnssec.Set) (*dnssec.Signed, error) {
		return h.book.Sign(view.Signing.Keys, set, now)
	}}
	if view.Signing.Ask != nil {
		return h.borrowSignatures(ctx, q, a, &s, now)
	}
	return h.signedOr(s.sign(q.Name, q.Type, q.UDP, &a), a)
}

// signedOr returns an answer unless it could not be signed.
func (h *Handler) signedOr(err error, a Answer) Answer {
	switch {
	case err == nil:
		return a
	case errors.Is(err, dnssec.ErrBusy):
		h.metrics.Unsigned(metrics.UnsignedBusy)
		return failed(SigningBusy)
	case errors.Is(err, errNotKept):
		h.metrics.Unsigned(metrics.UnsignedNoServer)
		return failed(NotSigned)
	}
	h.metrics.Unsigned(metrics.UnsignedError)
	h.log.Error("dns answer not signed", "error", err)
	return failed(InternalError)
}

// borrowSignatures signs an answer for an agent without private keys: with what it keeps, else with what a server says to the
// question. What is kept are signatures of record sets. So they fit until the rows change that the sets are made of, and again if these change back.
func (h *Handler) borrowSignatures(ctx context.Context, q Question, a Answer, s *signer, now time.Time) Answer {
	old := false
	s.get = func(set dnssec.Set) (*dnssec.Signed, error) {
		signed := h.book.Kept(s.view.Signing.Keys, set, now)
		if signed == nil {
			return nil, errNotKept
		}
		old = old || !now.Before(signed.Renew)
		return signed, nil
	}
	own := a
	err := s.sign(q.Name, q.Type, q.UDP, &own)
	if err == nil && !old {
		return own
	}
	reply := h.askToSign(ctx, s.view.Signing, q, now)
	if reply == nil {
		return h.signedOr(err, own)
	}
	h.book.Learn(s.view.Signing.Keys, reply, now)
	again := a
	if s.sign(q.Name, q.Type, q.UDP, &again) == nil {
		return again
	}
	// The server knows newer rows, or is configured otherwise. Its answer is as good, if this agent may tell all that there is.
	if reply.Rcode == dns.RcodeServerFailure || !s.view.Access.open() {
		return h.signedOr(errNotKept, own)
	}
	return Answer{
		Rcode: reply.Rcode, Authoritative: reply.Authoritative, Answer: reply.Answer, Ns: reply.Ns, Extra: withoutOPT(reply.Extra), signed: true,
	}
}

// askToSign has a server answer a question with signatures. It returns nil when none does.
func (h *Handler) askToSign(ctx context.Context, to *Signing, q Question, now time.Time) *dns.Msg {
	if now.UnixNano() < h.unsigned.Load() {
		return nil
	}
	m := new(dns.Msg).SetQuestion(q.Name, q.Type)
	m.RecursionDesired = false // where our zones end this agent asks its own recursors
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
	wire, err := to.Ask(ctx, query)
	if err == nil {
		err = reply.Unpack(wire)
	}
	if err != nil {
		h.unsigned.Store(now.Add(signingPause).UnixNano())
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
