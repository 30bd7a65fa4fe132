package apibackend

import (
	"time"

	"muster/catalog/api"
	"muster/dns/resolve"
	"muster/dns/upstream"
)

// Flush implements httpapi.Explainer.
func (x *Explainer) Flush(name string) (int, error) {
	q, err := resolve.NewQuestion(name, "A", true)
	if err != nil {
		return 0, err
	}
	return x.DNS.Recursors().Flush(q.Name)
}

// forwarding converts the explanation of a forwarded name, and lists its recursors. e may be nil.
func forwarding(e *upstream.Explanation) (out *api.ExplainedForwarding, recursors []string) {
	recursors = []string{}
	if e == nil {
		return nil, recursors
	}
	out = &api.ExplainedForwarding{
		Name: e.Name, Domain: e.Domain, OfHost: e.OfSystem, Strategy: resolve.Sequential,
		Recursors: []api.ExplainedRecursor{}, Missing: []string{}, Cached: []api.CachedAnswer{},
	}
	if e.Random {
		out.Strategy = resolve.Random
	}
	for _, u := range e.Upstreams {
		r := api.ExplainedRecursor{Address: u.Addr.String(), Source: u.Source}
		if !u.DownSince.IsZero() {
			r.DownSince = &u.DownSince
		}
		if u.RTT > 0 {
			r.RTT = u.RTT.Round(time.Microsecond).String()
		}
		out.Recursors = append(out.Recursors, r)
		if u.Addr.Port() == 53 {
			r.Address = u.Addr.Addr().String()
		}
		recursors = append(recursors, r.Address)
	}
	for _, err := range e.Missing {
		out.Missing = append(out.Missing, err.Error())
	}
	for _, c := range e.Cached {
		a := api.CachedAnswer{DO: c.DO, CD: c.CD, Rcode: "SERVFAIL", Answer: []string{}, Left: c.Left.Round(time.Second).String(), Expired: c.Left <= 0, Failover: c.Failover}
		if c.Err != nil {
			a.Error = c.Err.Error()
		} else {
			a.Rcode, a.Answer, a.From = (&resolve.Answer{Rcode: c.Message.Rcode}).RcodeName(), resolve.ZoneText(c.Message.Answer), c.From.String()
		}
		out.Cached = append(out.Cached, a)
	}
	return out, recursors
}
