package cluster

import (
	"slices"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader/maxlevel"
)

// PresentServers returns the local servers that have not left, and a channel that is closed when they may have changed.
func (n *Node) PresentServers() ([]gossip.Member, <-chan struct{}) {
	servers, changed := n.KnownServers()

	return slices.DeleteFunc(servers, func(m gossip.Member) bool { return m.Status == gossip.Left }), changed
}

// KeptLevel returns the level at which max_level keeps the cluster, or 0 if it may rise to this release's level.
func (n *Node) KeptLevel() int {
	servers, _ := n.PresentServers()

	limit, limited := maxlevel.Kept(servers)
	if !limited || limit >= catalog.Level {
		return 0
	}

	return limit
}

// LevelWaitsFor returns the sorted names of the servers whose wrong files keep the level from rising.
func (n *Node) LevelWaitsFor() []string {
	servers, _ := n.PresentServers()

	return maxlevel.Awaited(servers)
}

// RequirePaths returns an error while the cluster is kept at the level of a release without checks that have only a path.
func (n *Node) RequirePaths() error {
	return n.requireNotKeptBelow(catalog.LevelPaths, "write a whole URL: checks with only a path need")
}

// requireNotKeptBelow returns an error if max_level keeps the cluster below the level of a feature. needs is the start of
// the sentence, such as "tag_rules need". It is for features that no raft command refuses.
func (n *Node) requireNotKeptBelow(level int, needs string) error {
	kept := n.KeptLevel()
	if kept == 0 || kept >= level {
		return nil
	}

	return catalog.Errorf(catalog.Unavailable,
		"%s level %d, but max_level keeps the cluster at level %d. Raise max_level on the servers when you need no rollback",
		needs, level, kept)
}
