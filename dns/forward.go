package dns

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/resolve"
	"muster/dns/upstream"
)

// recurses reports whether the query asks for recursion and its client may have it.
func (s *settings) recurses(q *query) bool {
	return q.msg.RecursionDesired && s.offersRecursion(q.client)
}

// forward answers a query outside our zones from the recursors. It returns refusal if the client may not use them.
func (h *Handler) forward(ctx context.Context, set *settings, q *query, refusal resolve.Answer) resolve.Answer {
	if set.recursor == nil || !q.msg.RecursionDesired {
		return refusal
	}
	if !set.offersRecursion(q.client) {
		refusal.Reason.Kind = resolve.Prohibited
		return refusal
	}
	a := h.askRecursors(ctx, set, q, q.question)
	a.Validated = a.Validated && (q.ad || q.edns.DO)
	return a
}

// follow completes an answer whose last CNAME leaves our zones. The added records keep the recursor's TTLs.
func (h *Handler) follow(ctx context.Context, set *settings, q *query, a resolve.Answer) resolve.Answer {
	rest := h.askRecursors(ctx, set, q, dns.Question{Name: a.Outside, Qtype: q.question.Qtype, Qclass: dns.ClassINET})
	switch rest.Rcode {
	case dns.RcodeRefused: // the target has no recursors, so the client follows the alias itself
		return a
	case dns.RcodeServerFailure:
		return rest
	}
	chain := chainFrom(a.Outside, q.question.Qtype, rest.Answer)
	a.Rcode, a.Truncated, a.Stale = rest.Rcode, rest.Truncated, a.Stale || rest.Stale
	a.Answer = append(a.Answer, chain...)
	if !hasType(chain, q.question.Qtype) {
		a.Ns = rest.Ns // has the TTL for negative caching
	}
	return a
}

// chainFrom returns the CNAME chain that starts at name and the records at its end. It drops unrelated records that a
// recursor sent.
func chainFrom(name string, qtype uint16, records []dns.RR) []dns.RR {
	var out []dns.RR
	for range resolve.MaxAliases {
		next := ""
		for _, rr := range records {
			h := rr.Header()
			if h.Class != dns.ClassINET || !catalog.EqualFold(h.Name, name) {
				continue
			}
			switch rr := rr.(type) {
			case *dns.CNAME:
				out = append(out, rr)
				if qtype != dns.TypeCNAME {
					next = rr.Target
				}
			case *dns.RRSIG: // only clients that set DO get them
				if rr.TypeCovered == dns.TypeCNAME || rr.TypeCovered == qtype {
					out = append(out, rr)
				}
			default:
				if h.Rrtype == qtype {
					out = append(out, rr)
				}
			}
		}
		if next == "" {
			break
		}
		name = next
	}
	return out
}

func hasType(records []dns.RR, t uint16) bool {
	for _, rr := range records {
		if rr.Header().Rrtype == t {
			return true
		}
	}
	return false
}

// askRecursors returns the recursors' answer, from their cache if possible. It is SERVFAIL if they fail or too many
// queries are waiting, and REFUSED if the name has no recursors.
func (h *Handler) askRecursors(ctx context.Context, set *settings, q *query, question dns.Question) resolve.Answer {
	asked, err := upstream.NewQuestion(question, q.edns.DO, q.msg.CheckingDisabled)
	switch {
	case err != nil:
		h.log.Error("cannot encode the query for the recursors", "error", err)
		return resolve.Failed(resolve.InternalError)
	case !set.recursor.Forwards(asked):
		return resolve.Answer{Rcode: dns.RcodeRefused, Reason: resolve.Reason{Kind: resolve.NotInZone}}
	case set.recursor.IsLoop(asked):
		return resolve.Answer{Rcode: dns.RcodeRefused, Reason: resolve.Reason{Kind: resolve.ForwardLoop}}
	}
	reply, ok := set.recursor.Cached(asked)
	if !ok {
		select {
		case h.forwards <- struct{}{}:
			defer func() { <-h.forwards }()
		default:
			return resolve.Failed(resolve.Overloaded)
		}
		reply = set.recursor.Resolve(ctx, asked, q.client)
	}
	if err := reply.Err(); err != nil {
		return resolve.Answer{Rcode: dns.RcodeServerFailure, Reason: resolve.Reason{Kind: resolve.UpstreamFailed, Subject: err.Error()}}
	}
	m, err := reply.Message(asked)
	if err != nil {
		h.log.Error("cannot decode a recursor's reply", "error", err)
		return resolve.Failed(resolve.InternalError)
	}
	return resolve.Answer{
		Rcode: m.Rcode, Answer: m.Answer, Ns: m.Ns, Extra: m.Extra,
		Truncated: m.Truncated, Validated: m.AuthenticatedData, Stale: reply.Stale(),
	}
}

// reloadRecursors passes a configuration on to the recursors. It returns nil if no name is forwarded.
func (h *Handler) reloadRecursors(c *resolve.Config) *upstream.Resolver {
	h.upstream.Reload(upstream.Config{
		Rules: c.RecursorRules(), File: c.RecursorFile, Random: c.RecursorStrategy == resolve.Random,
		Timeout: c.RecursorTimeout, CacheBytes: c.RecursorCache, MaxStale: c.RecursorMaxStale,
	})
	if !c.Forwards() {
		return nil
	}
	return h.upstream
}

// Recursors returns the resolver for names outside our zones. It is the same after a reload. Whoever sends queries to
// the handler starts and closes it.
func (h *Handler) Recursors() *upstream.Resolver { return h.upstream }

// ExplainForwarding says where the rest of an explained answer would come from. It returns nil if no recursor would be
// asked.
func (h *Handler) ExplainForwarding(e *resolve.Explanation) *upstream.Explanation {
	name := e.Answer.Outside
	if e.Answer.Reason.Kind == resolve.NotInZone {
		name = e.Question.Name
	}
	q, err := upstream.NewQuestion(dns.Question{Name: name, Qtype: e.Question.Type}, false, false)
	if err != nil { // there is no such name
		return nil
	}
	return h.upstream.Explain(q)
}

// targetWait limits the wait for the addresses of SRV targets. The reply is valid without them.
const targetWait = 500 * time.Millisecond

// addTargets asks the recursors for the addresses of SRV targets and adds them to the answer (RFC 2782). Late replies
// are left out.
func (h *Handler) addTargets(ctx context.Context, set *settings, q *query, a resolve.Answer, targets []string) resolve.Answer {
	ctx, cancel := context.WithTimeout(ctx, targetWait)
	defer cancel()
	types := []uint16{dns.TypeA, dns.TypeAAAA}
	found := make([][]dns.RR, len(targets)*len(types))
	var asking sync.WaitGroup
	for i, target := range targets {
		for k, qtype := range types {
			asking.Go(func() {
				rest := h.askRecursors(ctx, set, q, dns.Question{Name: target, Qtype: qtype, Qclass: dns.ClassINET})
				found[i*len(types)+k] = chainFrom(target, qtype, rest.Answer)
			})
		}
	}
	asking.Wait()
	a.Extra = slices.Clip(a.Extra)
	for _, records := range found {
		for _, rr := range records {
			if !slices.ContainsFunc(a.Extra, func(have dns.RR) bool { return dns.IsDuplicate(have, rr) }) {
				a.Extra = append(a.Extra, rr)
			}
		}
	}
	return a
}
