package divergence

import (
	"strings"

	"muster/consensus"
	"muster/consensus/leader"
)

// maxPeers limits how many peers a server with an unknown lineage lists in its tags.
const maxPeers = 9

// addLevel0Tags describes data from before level 1, which has no lineage. The leader recognises its own servers by the
// peers in their raft configuration.
func addLevel0Tags(tags map[string]string, servers []consensus.Server) {
	var peers []string
	for _, s := range servers[:min(len(servers), maxPeers)] {
		peers = append(peers, leader.PeerName(s.ID))
	}
	if len(peers) > 0 {
		tags[leader.TagLineage], tags[leader.TagPeers] = leader.UnknownLineage, strings.Join(peers, " ")
	}
}

// AddEmptyDevTags describes a -dev server that belongs to no cluster yet. A leader below level 8 does not know
// [leader.TagDev], and would give it a vote. With this lineage it takes the server for a stranger, and no agent follows it.
func AddEmptyDevTags(tags map[string]string) {
	tags[leader.TagLineage] = leader.UnknownLineage + withdrawnSuffix
}
