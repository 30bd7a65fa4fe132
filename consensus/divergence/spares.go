package divergence

import (
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// tagOrigin is the lineage from which a server's data has last branched, in a recovery or a restore.
const tagOrigin = "origin"

func addOriginTag(tags map[string]string, a catalog.Ancestry) {
	if len(a.Origins) > 0 {
		tags[tagOrigin] = fmt.Sprintf("%.8s", a.Origins[len(a.Origins)-1].Lineage)
	}
}

// Spares returns the servers that a client may use while it reaches none of the chosen ones. They have the lineage of one
// of those, or have branched from it.
//
// Servers with unrelated data are no spares. If the chosen ones only restart, the client would otherwise move to an empty
// cluster that has joined by mistake, and [KeepLineage] would then keep it there.
func Spares(servers, chosen []gossip.Member) (spares []gossip.Member) {
	for _, m := range servers {
		isSame := func(c gossip.Member) bool { return c.ID == m.ID }
		isContinued := func(c gossip.Member) bool { return continues(m, c) }

		if !IsWithdrawn(m) && !slices.ContainsFunc(chosen, isSame) && slices.ContainsFunc(chosen, isContinued) {
			spares = append(spares, m)
		}
	}
	return spares
}

// continues reports whether a server has the data of another, or data that has branched from it.
func continues(m, other gossip.Member) bool {
	id := other.Tags[leader.TagLineage]
	if id == "" {
		return false
	}

	lineage, _, _ := strings.Cut(id, ".")
	return m.Tags[leader.TagLineage] == id || m.Tags[tagOrigin] == lineage
}
