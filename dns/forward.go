package dns

import (
	"context"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/upstream"
)

// recurses reports whether the query asks for recursion and its client may have it.
func (s *settings) recurses(q *query) bool {
	return q.msg.RecursionDesired && s.offersRecursion(q.client)
}

// forward answers a query outside our zones from the recursors. It returns refusal if the client may not use them.
func (h *Handler) forward(ctx context.Context, set *settings, q *query, refusal Answer) Answer {
	if !set.recurses(q) {
		if set.recursor != nil && q.msg.RecursionDesired {
			refusal.Reason.Kind = Prohibited
		}
		return refusal
	}
	if asked, err := upstream.NewQuestion(q.question, false, false); err == nil && set.recursor.IsLoop(asked) {
		refusal.Reason = Reason{Kind: ForwardLoop}
		return refusal
	}
	m, why := h.askRecursors(ctx, set, q, q.question)
	if m == nil {
		return Answer{Rcode: dns.RcodeServerFailure, Reason: why}
	}
	return Answer{
		Rcode: m.Rcode, Answer: m.Answer, Ns: m.Ns, Extra: m.Extra,
		Truncated: m.Truncated, Validated: m.AuthenticatedData && (q.ad || q.edns.DO),
	}
}

// follow completes an answer whose last CNAME leaves our zones. The added records keep the recursor's TTLs.
func (h *Handler) follow(ctx context.Context, set *settings, q *query, a Answer) Answer {
	m, why := h.askRecursors(ctx, set, q, dns.Question{Name: a.Outside, Qtype: q.question.Qtype, Qclass: dns.ClassINET})
	if m == nil {
		return Answer{Rcode: dns.RcodeServerFailure, Reason: why}
	}
	chain := chainFrom(a.Outside, q.question.Qtype, m.Answer)
	a.Rcode, a.Truncated = m.Rcode, m.Truncated
	a.Answer = append(a.Answer, chain...)
	if !hasType(chain, q.question.Qtype) {
		a.Ns = m.Ns // has the TTL for negative caching
	}
	return a
}

// chainFrom returns the CNAME chain that starts at name and the records at its end. It drops unrelated records that a
// recursor sent.
func chainFrom(name string, qtype uint16, records []dns.RR) []dns.RR {
	var out []dns.RR
	for range MaxAliases {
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

// askRecursors returns the recursors' reply, from their cache if possible. If it fails, or too many queries are
// waiting, it returns nil and the reason.
func (h *Handler) askRecursors(ctx context.Context, set *settings, q *query, question dns.Question) (*dns.Msg, Reason) {
	asked, err := upstream.NewQuestion(question, q.edns.DO, q.msg.CheckingDisabled)
	if err != nil {
		h.log.Error("question cannot be put to recursors", "error", err)
		return nil, Reason{Kind: InternalError}
	}
	reply, ok := set.recursor.Cached(asked)
	if !ok {
		select {
		case h.forwards <- struct{}{}:
			defer func() { <-h.forwards }()
		default:
			return nil, Reason{Kind: Overloaded}
		}
		reply = set.recursor.Resolve(ctx, asked)
	}
	if err := reply.Err(); err != nil {
		return nil, Reason{Kind: UpstreamFailed, Subject: err.Error()}
	}
	m, err := reply.Message(asked)
	if err != nil {
		h.log.Error("reply of a recursor cannot be handed on", "error", err)
		return nil, Reason{Kind: InternalError}
	}
	return m, Reason{}
}

// upstreamConfig returns the settings for the recursors, without duplicate addresses.
func upstreamConfig(c *Config) upstream.Config {
	u := upstream.Config{Random: c.RecursorStrategy == Random, Timeout: c.RecursorTimeout, CacheBytes: c.RecursorCache}
	for _, r := range c.Recursors {
		if a, err := ParseRecursor(r); err == nil && !slices.Contains(u.Addrs, a) { // the configuration is validated
			u.Addrs = append(u.Addrs, a)
		}
	}
	return u
}
