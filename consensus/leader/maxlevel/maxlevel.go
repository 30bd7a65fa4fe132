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
//
// A server that starts with a wrong file uses its last accepted settings. Those are from the older release, so they never
// have the key. With {"max_level": "6"} on every server, the upgrade would go well and leave no way back. So the level also
// waits for such a server. Nobody remembers that wait, because the operator may not want a limit at all.
package maxlevel

import (
	"slices"
	"strconv"

	"muster/catalog"
	"muster/consensus/gossip"
)

// The gossip tags of servers. A server has at most one of the first two. Names and values are part of the protocol.
const (
	// tagSet is the max_level in the server's files.
	tagSet = "max-level"
	// tagRemembered is the limit that a server without that key remembers.
	tagRemembered = "kept-level"
	// tagWaits is the level of a server that cannot use its files, and so does not know its max_level.
	tagWaits = "level-waits"
)

// Of returns the level above which a cluster of some servers must not rise now.
func Of(servers []gossip.Member) (limit int, limited bool) {
	limits := valuesOf(servers, tagWaits)
	if kept, isKept := Kept(servers); isKept {
		limits = append(limits, kept)
	}

	if len(limits) == 0 {
		return 0, false
	}

	return slices.Min(limits), true
}

// Awaited returns the sorted names of the servers whose wrong files keep the level from rising.
func Awaited(servers []gossip.Member) []string {
	var names []string
	for _, m := range servers {
		if level, err := strconv.Atoi(m.Tags[tagWaits]); err == nil && level < catalog.Level {
			names = append(names, m.Name)
		}
	}

	slices.Sort(names)

	return names
}

// Kept returns the operator's limit. That is the lowest max_level in the files of some servers. If none has the key, it is
// the lowest limit that they remember.
func Kept(servers []gossip.Member) (limit int, limited bool) {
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
