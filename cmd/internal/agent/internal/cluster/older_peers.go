package cluster

import (
	"slices"
	"strings"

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
func (n *Node) ServersWithoutACL() []string { return n.serversBelow(catalog.LevelACL) }

// RequireTagRules returns an error while a local server is too old for tag rules, or the cluster is kept below them.
func (n *Node) RequireTagRules() error {
	if old := n.serversBelow(catalog.LevelTagRules); len(old) > 0 {
		return catalog.Errorf(catalog.Unavailable, "tag_rules need a newer version of muster on every server; upgrade %s", strings.Join(old, ", "))
	}

	return n.requireNotKeptBelow(catalog.LevelTagRules, "tag_rules need")
}

// RequireSinglePrimary is like RequireTagRules, for rules with single_primary.
func (n *Node) RequireSinglePrimary() error {
	if old := n.serversBelow(catalog.LevelSinglePrimary); len(old) > 0 {
		return catalog.Errorf(catalog.Unavailable, "it needs a newer version of muster on every server; upgrade %s", strings.Join(old, ", "))
	}

	return n.requireNotKeptBelow(catalog.LevelSinglePrimary, "it needs")
}

// HasLevel reports whether the cluster has a level, or is about to get it.
func (n *Node) HasLevel(level int) bool {
	if kept := n.KeptLevel(); kept != 0 && kept < level {
		return false
	}

	return len(n.serversBelow(level)) == 0
}

func (n *Node) serversBelow(level int) []string {
	var out []string
	for _, m := range n.LAN.Servers() {
		if m.Status != gossip.Left && m.Level < level {
			out = append(out, m.Name)
		}
	}
	return out
}

// neverExamines reports whether a server is below level 4, and so does not ping clients that have no lease.
func neverExamines(server gossip.Member) bool { return isAlive(server) && !server.Announces }
