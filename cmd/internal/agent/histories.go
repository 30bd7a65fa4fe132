package agent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// maxPeers limits how many peers a server with an unknown history lists in its tags.
const maxPeers = 9

// withdrawnSuffix ends the history tag of a server that other agents must not use.
const withdrawnSuffix = ".withdrawn"

// addHistoryTags adds the gossip tags that describe this server's history.
func (a *Agent) tellHistory(tags map[string]string) {
	if a.sidelined() { // a history of its own, so agents of every release avoid this server
		tags[leader.TagHistory] = fmt.Sprintf("%.8s%s", a.state.Snapshot().Lineage(), withdrawnSuffix)
		return
	}
	if id := historyID(a.state.Snapshot()); id != "" {
		tags[leader.TagHistory] = id
		return
	}
	// After a start, the state may still lag behind the raft log.
	if h := a.replica.History(); h.Level > 0 {
		tags[leader.TagHistory] = fmt.Sprintf("%.8s", h.Lineage)
		return
	}
	servers := a.replica.Servers()
	if len(servers) == 0 {
		return
	}
	var peers []string
	for _, s := range servers[:min(len(servers), maxPeers)] {
		peers = append(peers, leader.PeerName(s.ID))
	}
	tags[leader.TagHistory], tags[leader.TagPeers] = leader.UnknownHistory, strings.Join(peers, " ")
}

// HistoryID identifies the history of a server's data, or is "" before level 1. The part before the dot is the lineage
// as logs show it. The part after it distinguishes servers whose data got mixed under an older release.
func historyID(s *catalog.Snapshot) string {
	if s.Level() == 0 {
		return ""
	}
	return fmt.Sprintf("%.8s.%04x", s.Lineage(), uint16(s.MixTag()))
}

// sameHistory returns the servers whose history is own. If there is none, because the cluster was restored or the agent
// has no data yet, it returns the largest group with a common history and a live server. Servers without data belong to
// every group. So do older servers that publish no history, unless they are the largest group.
func sameHistory(servers []gossip.Member, own string) []gossip.Member {
	groups, alive := map[string]int{}, map[string]bool{}
	for _, m := range servers {
		h := m.Tags[leader.TagHistory]
		alive[h] = alive[h] || m.Status == gossip.Alive
		if h != "" || m.Tags[leader.TagState] == "1" {
			groups[h]++
		}
		if strings.HasSuffix(h, withdrawnSuffix) {
			groups[h] = 0 // never the largest
		}
	}
	if len(groups) < 2 {
		return servers
	}
	if own == "" || groups[own] == 0 {
		if slices.ContainsFunc(servers, func(m gossip.Member) bool { return m.Status == gossip.Alive }) {
			maps.DeleteFunc(groups, func(h string, _ int) bool { return !alive[h] && !alive[""] })
		}
		own = slices.MaxFunc(slices.Sorted(maps.Keys(groups)), func(a, b string) int {
			return cmp.Or(groups[a]-groups[b], strings.Compare(b, a))
		})
	}
	return slices.DeleteFunc(slices.Clone(servers), func(m gossip.Member) bool {
		h := m.Tags[leader.TagHistory]
		return h != "" && h != own
	})
}
