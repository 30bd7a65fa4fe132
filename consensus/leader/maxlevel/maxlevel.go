// Package maxlevel keeps a cluster at its level after an upgrade, so that every server can go back.
//
// The operator sets max_level in the files of servers. The setting cannot be replicated, because the older release must
// still read all replicated data. And the files alone are not enough, for two reasons:
//
//   - The older release refuses the key. So the way back starts with its removal, while all servers run the new release.
//   - The only server that has the key may be lost.
//
// Either would raise the level, which cannot be undone. So each server tells the others its setting by gossip, and each
// remembers the limit in its data directory. The limit ends only when the operator sets a higher one.
package maxlevel

import (
	"slices"
	"strconv"

	"muster/consensus/gossip"
)

// The gossip tags of servers. A server has at most one of them. Names and values are part of the protocol.
const (
	// tagSet is the max_level in the server's files.
	tagSet = "max-level"
	// tagRemembered is the limit that a server without that key remembers.
	tagRemembered = "kept-level"
)

// Of returns the level above which a cluster of some servers must not rise. That is the lowest max_level in their files. If
// none has the key, it is the lowest limit that they remember.
func Of(servers []gossip.Member) (limit int, limited bool) {
	for _, tag := range []string{tagSet, tagRemembered} {
		if values := valuesOf(servers, tag); len(values) > 0 {
			return slices.Min(values), true
		}
	}

	return 0, false
}

func valuesOf(servers []gossip.Member, tag string) []int {
	var values []int
	for _, m := range servers {
		if level, err := strconv.Atoi(m.Tags[tag]); err == nil && level > 0 {
			values = append(values, level)
		}
	}

	return values
}
