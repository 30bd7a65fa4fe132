package dns

import "muster/dns/balance"

func (c candidate) share() balance.Share {
	return balance.Share{Priority: c.order, Weight: c.weight, Instance: c.Instance}
}

// priority returns the candidate's SRV priority (RFC 2782).
func (c candidate) priority() int { return min(max(c.Instance.Priority(), 0), 65535) }

func shares(in []candidate) []balance.Share {
	out := make([]balance.Share, len(in))
	for i, c := range in {
		out[i] = c.share()
	}
	return out
}
