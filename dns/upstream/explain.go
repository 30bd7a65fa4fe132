package upstream

import (
	"net/netip"
	"time"

	"github.com/miekg/dns"
)

// Explanation says where a question would be forwarded, and what is cached for it.
type Explanation struct {
	Name      string // the name that is forwarded
	Domain    string // of the rule that applies; "." for the rule for all other names
	OfSystem  bool   // no rule applies, and the upstreams are those of a [System]
	Random    bool   // the upstreams are asked in random order
	Upstreams []ExplainedUpstream
	Missing   []error // why a file or a host name has no address
	Cached    []CachedReply
}

// ExplainedUpstream is an upstream of a rule.
type ExplainedUpstream struct {
	Addr      netip.AddrPort
	Source    string        // the file or the host name that gave the address, if any
	DownSince time.Time     // zero while it is up
	RTT       time.Duration // smoothed; 0 before its first answer
}

// CachedReply is an entry of the cache. A question has one for each combination of DO and CD that clients use.
type CachedReply struct {
	DO, CD   bool
	Message  *dns.Msg // with the TTLs that a client would get; nil if Err is set
	Err      error
	From     netip.AddrPort
	Left     time.Duration // until it expires; negative if it is kept only for an outage
	Failover bool          // a preferred upstream gave no answer
}

// Explain returns nil if no upstream would get the question. It asks no upstream and changes nothing.
func (r *Resolver) Explain(q Question) *Explanation {
	rt := r.routes.Load()
	to := rt.ruleFor(q.name)
	if _, _, local := r.Local(q); local || to == nil {
		return nil
	}
	out := &Explanation{Name: q.text(), Domain: to.domain, Random: rt.Random, Missing: to.missing}
	for _, m := range to.members {
		h := m.state()
		out.Upstreams = append(out.Upstreams, ExplainedUpstream{Addr: m.addr, Source: m.source, DownSince: h.downSince, RTT: h.srtt})
	}
	for _, flags := range [][2]bool{{false, false}, {true, false}, {false, true}, {true, true}} {
		q.do, q.cd = flags[0], flags[1]
		e := rt.cache.peek(q.key())
		if e == nil {
			continue
		}
		age := time.Since(e.put)
		if !e.fresh(age) && !e.usableStale(age, rt.MaxStale) {
			continue
		}
		f := e.aged(age)
		c := CachedReply{DO: q.do, CD: q.cd, Err: f.err, From: f.from, Left: f.ttl - age, Failover: f.failover}
		if f.err == nil {
			c.Message, c.Err = f.Message(q)
		}
		out.Cached = append(out.Cached, c)
	}
	return out
}
