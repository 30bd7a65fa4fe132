package agent

import "muster/dns/resolve"

// answers is an agent as its DNS server's source: the catalog that raft or a view
// feeds, and how long ago that was last known to be current.
type answers Agent

// View implements dns.Source.
func (s *answers) View() resolve.View {
	a := (*Agent)(s)
	v := resolve.View{
		Snapshot: a.state.Snapshot(), Ready: a.answersDNS(), Age: a.age(), Remote: a.abroad.remote,
		Datacenters: a.abroad.nearest, Node: a.cfg.Load().NodeName,
	}
	if a.view != nil {
		v.Serial, v.Told = a.view.Serial()
	}
	if a.access != nil && v.Ready { // else there may be no tokens yet
		v.Access = a.access.forDNS(v.Snapshot, v.Age)
	}
	if v.Ready {
		v.Signing = a.signing(v.Snapshot)
	}
	return v
}
