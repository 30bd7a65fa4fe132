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
	if !set.recurses(q) {
		if set.recursor != nil && q.msg.RecursionDesired {
			refusal.Reason.Kind = resolve.Prohibited
		}
		return refusal
	}
	if asked, err := upstream.NewQuestion(q.question, false, false); err == nil && set.recursor.IsLoop(asked) {
		refusal.Reason = resolve.Reason{Kind: resolve.ForwardLoop}
		return refusal
	}
	m, why := h.askRecursors(ctx, set, q, q.question)
	if m == nil {
		return resolve.Answer{Rcode: dns.RcodeServerFailure, Reason: why}
	}
	return resolve.Answer{
		Rcode: m.Rcode, Answer: m.Answer, Ns: m.Ns, Extra: m.Extra,
		Truncated: m.Truncated, Validated: m.AuthenticatedData && (q.ad || q.edns.DO),
	}
}

// follow completes an answer whose last CNAME leaves our zones. The added records keep the recursor's TTLs.
func (h *Handler) follow(ctx context.Context, set *settings, q *query, a resolve.Answer) resolve.Answer {
	m, why := h.askRecursors(ctx, set, q, dns.Question{Name: a.Outside, Qtype: q.question.Qtype, Qclass: dns.ClassINET})
	if m == nil {
		return resolve.Answer{Rcode: dns.RcodeServerFailure, Reason: why}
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

// askRecursors returns the recursors' reply, from their cache if possible. If it fails, or too many queries are
// waiting, it returns nil and the reason.
func (h *Handler) askRecursors(ctx context.Context, set *settings, q *query, question dns.Question) (*dns.Msg, resolve.Reason) {
	asked, err := upstream.NewQuestion(question, q.edns.DO, q.msg.CheckingDisabled)
	if err != nil {
		h.log.Error("cannot encode the query for the recursors", "error", err)
		return nil, resolve.Reason{Kind: resolve.InternalError}
	}
	reply, ok := set.recursor.Cached(asked)
	if !ok {
		select {
		case h.forwards <- struct{}{}:
			defer func() { <-h.forwards }()
		default:
			return nil, resolve.Reason{Kind: resolve.Overloaded}
		}
		reply = set.recursor.Resolve(ctx, asked)
	}
	if err := reply.Err(); err != nil {
		return nil, resolve.Reason{Kind: resolve.UpstreamFailed, Subject: err.Error()}
	}
	m, err := reply.Message(asked)
	if err != nil {
		h.log.Error("cannot decode a recursor's reply", "error", err)
		return nil, resolve.Reason{Kind: resolve.InternalError}
	}
	return m, resolve.Reason{}
}

// upstreamConfig returns the settings for the recursors, without duplicate addresses.
func upstreamConfig(c *resolve.Config) upstream.Config {
	u := upstream.Config{Random: c.RecursorStrategy == resolve.Random, Timeout: c.RecursorTimeout, CacheBytes: c.RecursorCache}
	for _, r := range c.Recursors {
		if a, err := resolve.ParseRecursor(r); err == nil && !slices.Contains(u.Addrs, a) { // the configuration is validated
			u.Addrs = append(u.Addrs, a)
		}
	}
	return u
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
				if m, _ := h.askRecursors(ctx, set, q, dns.Question{Name: target, Qtype: qtype, Qclass: dns.ClassINET}); m != nil {
					found[i*len(types)+k] = chainFrom(target, qtype, m.Answer)
				}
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
