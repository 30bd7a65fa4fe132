package agent

import "muster/dns"

// dnsSource gives the DNS server the catalog, its age, the permissions of DNS and the signing keys.
type answers Agent

// View implements dns.Source. It is on the hot path and must not allocate.
func (s *answers) View() dns.View {
	a := (*Agent)(s)
	v := dns.View{
		Snapshot: a.state.Snapshot(), Ready: a.answersDNS(), Age: a.age(), Remote: a.abroad.remote,
		Datacenters: a.abroad.nearest, Node: a.cfg.Load().NodeName,
	}
	if a.view != nil {
		v.Serial, v.Told = a.view.Serial()
	}
	if a.access != nil && v.Ready { // before that, the tokens may be missing
		v.Access = a.access.forDNS(v.Snapshot, v.Age)
	}
	if v.Ready {
		v.Signing = a.signing(v.Snapshot)
	}
	return v
}
