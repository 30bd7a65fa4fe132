package dns

import (
	"net/netip"

	"github.com/miekg/dns"
)

// Explain returns the answer that an EDNS client on loopback would get now, and why. It asks no recursor.
func (h *Handler) Explain(question Question) Explanation {
	set := h.current.Load()
	e := set.resolver.Explain(question, h.src.View(), h.rng)
	q, code := queryOf(question)
	if code != dns.RcodeSuccess {
		e.Answer, e.Steps = Answer{Rcode: code}, nil
		return e
	}
	if early, done := set.earlyAnswer(q); done {
		e.Answer, e.Steps = early, nil
	}
	if set.recursor != nil && (e.Answer.Reason.Kind == NotInZone || e.Answer.Outside != "") {
		e.Recursors = set.cfg.Recursors
	}
	m := set.compose(q, e.Answer)
	msg, _, err := Pack(m, q.limit(), q.udp, set.cfg.EnableTruncate)
	if err != nil {
		e.Answer = Failed(InternalError)
		return e
	}
	e.Message = Message{Limit: q.limit(), Size: len(msg), Sent: len(m.Answer), Truncated: m.Truncated}
	return e
}

// queryOf returns the query that a client on loopback would send for a question. A code other than NOERROR means that
// the query would be malformed.
func queryOf(question Question) (*query, int) {
	m := new(dns.Msg)
	m.SetQuestion(question.Name, question.Type)
	m.Extra = []dns.RR{NewOPT(false)}
	msg, err := m.Pack()
	if err != nil {
		return nil, dns.RcodeFormatError
	}
	head, _ := ReadHeader(msg)
	q, code := readQuery(head, msg)
	if code == dns.RcodeSuccess {
		q.client, q.udp, q.size = netip.IPv6Loopback(), question.UDP, UDPSize
	}
	return q, code
}
