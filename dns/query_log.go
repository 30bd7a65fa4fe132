package dns

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"muster/metrics"
)

// sampled reports whether to log a query. The sample is random, so that periodic queries cannot always escape it.
func (s *settings) sampled(rng *rand.Rand) bool {
	n := s.cfg.QueryLog
	return n > 0 && (n == 1 || rng.IntN(n) == 0)
}

// logQuery writes a line of the query log. q is nil for a malformed query.
func (h *Handler) logQuery(client netip.Addr, path metrics.Path, q *query, r reply, took time.Duration) {
	var question dns.Question
	if q != nil {
		question = q.question
	}
	h.log.Info("dns query", "client", client.Unmap(), "name", question.Name, "type", dns.Type(question.Qtype).String(),
		"rcode", RcodeName(r.rcode), "path", string(path), "took", took, "reason", r.reason.String())
}
