package leader

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/consensus/gossip"
)

// Anyone with the gossip key can claim any name, ID and address. So in a cluster with enrolment, gossip alone changes no
// node and no seat in raft. A node gets into the catalog through the server port: by its own registration, or by a lease.

// describes reports whether a node's row has a member's ID and address.
func describes(node *catalog.Node, m *gossip.Member) bool {
	return node != nil && catalog.EqualFold(node.ID, m.ID) && node.Address == m.Addr.String()
}

// certified reports whether a member has shown a certificate, or needs none. A client's lease is for its name and address.
// A server's is for its server port, so it proves nothing while two members claim that port.
func (s *clusterState) certified(m *gossip.Member) bool {
	host, _ := s.catalog.HostNamed(m.Name)
	switch {
	case s.catalog.Trust() == nil, m.ID == s.self:
		return true
	case !s.verdicts[m.Name].Leased:
		return false
	case m.Server:
		return !slices.ContainsFunc(s.members, func(o gossip.Member) bool {
			return o.Server && o.Status == gossip.Alive && o.RPC == m.RPC && o.Name != m.Name
		})
	}
	return host == nil || s.now.Sub(host.Enrolled).Abs() >= certifyTime // the last lease of the name's former holder has ended
}

const (
	// certifyTime is how long a member that has moved may take to get a lease. Its node then fails, because nobody watches
	// the old address.
	certifyTime = 3 * time.Second
	// contestTime is how long a refused agent counts as waiting for its name.
	contestTime = 10 * time.Second
)

// planUncertified handles a member that differs from its node, which may be nil, and has shown no certificate.
func (s *clusterState) planUncertified(d *plan, m *gossip.Member, node *catalog.Node) {
	if s.now.Sub(m.Contested) < contestTime {
		d.evict = append(d.evict, m.Name)
	}
	d.wait = d.wait || s.verdicts[m.Name].Leased
	if recorded := s.catalog.Check(m.Name, catalog.SerfHealth); recorded == nil || s.records(recorded, health.Dead) {
		return
	}
	d.wait = true
	if since, noted := s.missing[catalog.Fold(m.Name)]; noted && s.now.Sub(since) >= certifyTime {
		d.commands = append(d.commands, failure(node))
	}
}
