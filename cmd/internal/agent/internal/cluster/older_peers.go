package cluster

import (
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/consensus/gossip"
)

// RunsOlderRelease reports whether a node has a live agent from before level 2, which does not publish its ACL mode.
func (n *Node) RunsOlderRelease(node string) bool {
	return slices.ContainsFunc(n.LAN.Members(), func(m gossip.Member) bool {
		return catalog.EqualFold(m.Name, node) && m.Status == gossip.Alive && m.Tags[api.TagACL] == ""
	})
}

// ServersWithoutACL returns the sorted names of the local servers from before level 2, which have no ACLs.
func (n *Node) ServersWithoutACL() []string {
	var out []string
	for _, m := range n.LAN.Members() {
		if m.Server && m.Status != gossip.Left && !catalog.KnowsACL(m.Level) {
			out = append(out, m.Name)
		}
	}
	slices.Sort(out)
	return out
}

// neverExamines reports whether a server is below level 4, and so does not ping clients that have no lease.
func neverExamines(server gossip.Member) bool { return isAlive(server) && !server.Announces }
