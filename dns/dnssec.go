package dns

import (
	"context"
	"errors"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/dnssec"
	"muster/dns/resolve"
	"muster/metrics"
)

// errNoSignature means that a signature is not cached and cannot be made here.
var errNoSignature = errors.New("the signature is not cached")

// resolveSigned answers a query that has DO set. If there is no signature to be had, the answer is the one without DO
// and says why. A validator rejects it as it would SERVFAIL, and all other clients go on.
func (h *Handler) resolveSigned(ctx context.Context, set *settings, q resolve.Question, view resolve.View) resolve.Answer {
	a, err := h.sign(ctx, set, signedQuestion(q), view)
	if needsWholeAnswer(err, &a, &view) {
		whole, wholeView := forWholeAnswer(signedQuestion(q), view)
		a, err = h.sign(ctx, set, whole, wholeView)
	}

	if err == nil {
		if a.Rcode != dns.RcodeServerFailure {
			h.signed.add(signedQuestion(q))
		}
		return a
	}
	why, label := resolve.NotSigned, metrics.UnsignedNoServer
	switch {
	case errors.Is(err, dnssec.ErrBusy):
		why, label = resolve.SigningBusy, metrics.UnsignedBusy
	case errors.Is(err, errNotConfirmed):
		why, label = resolve.NotConfirmed, metrics.UnsignedNotConfirmed
	case errors.Is(err, errNoServer):
		h.signed.add(signedQuestion(q)) // workers cache the unsigned answer until a server is back
	default:
		h.log.Error("dns answer not signed", "error", err)
		why, label = resolve.InternalError, metrics.UnsignedError
	}
	h.metrics.Unsigned(label)
	a = set.resolver.Resolve(q, h.src.View(), h.rng)
	a.Unsigned = why
	return a
}

// needsWholeAnswer reports whether to try again with the hosts that are out of reach and with all light addresses,
// after signing has failed.
//
// A client in a cut-off zone gets no signature for its shorter answer, and a validator would reject every lookup. It may
// still have the signature of the whole answer, in which at least some addresses work.
func needsWholeAnswer(err error, a *resolve.Answer, view *resolve.View) bool {
	return errors.Is(err, errNoServer) && mayBeShortened(a, view)
}

// mayBeShortened reports whether an answer may differ from the whole one.
func mayBeShortened(a *resolve.Answer, view *resolve.View) bool {
	return view.OutOfReach != nil || a.DrewLight
}

// forWholeAnswer returns the question and the view that give the whole answer.
func forWholeAnswer(q resolve.Question, view resolve.View) (resolve.Question, resolve.View) {
	q.AllAddresses = true
	view.OutOfReach = nil
	return q, view
}

// signedQuestion returns a question whose answer can be signed. Its names are lower case, so that one signature fits
// every spelling. That matters for names in record data that validators do not fold (RFC 9460).
func signedQuestion(q resolve.Question) resolve.Question {
	q.Name, q.Signed = catalog.Fold(q.Name), true
	return q
}

func (h *Handler) sign(ctx context.Context, set *settings, q resolve.Question, view resolve.View) (resolve.Answer, error) {
	if h.fetcher != nil {
		return h.fetcher.sign(ctx, set, q, view)
	}
	a, now := set.resolver.Resolve(q, view, h.rng), time.Now()
	s := resolve.Signer{Resolver: set.resolver, View: view, Rand: h.rng, Get: func(set dnssec.Set) (*dnssec.Signed, error) {
		return h.signatures.Sign(view.Signing, set, now)
	}}
	err := s.Sign(q.Name, q.Type, &a)
	return a, err
}

// SignFor answers a client agent's request for signatures. It signs only what [resolve.Signer.Confirm] accepts.
func (h *Handler) SignFor(request []byte) ([]byte, error) {
	view := h.src.View()
	if view.Signing == nil {
		return nil, catalog.Errorf(catalog.Unavailable, "this server has no DNSSEC keys")
	}
	s := resolve.Signer{Resolver: h.current.Load().resolver, View: view, Rand: h.rng}
	reply, err := h.signatures.AnswerRequest(view.Signing, request, s.Confirm, time.Now())
	if err != nil {
		return nil, catalog.Errorf(catalog.Invalid, "request for signatures: %w", err)
	}
	return reply, nil
}
