package agent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// maxPeers bounds how many servers a server of an unknown history names.
const maxPeers = 9

// withdrawnSuffix ends the history tag of a server that other agents must not use.
const withdrawnSuffix = ".withdrawn"

// tellHistory sets what a server tells others of its history.
func (a *Agent) tellHistory(tags map[string]string) {
	if a.sidelined() { // a group of its own, which agents of every release leave out
		tags[leader.TagHistory] = fmt.Sprintf("%.8s%s", a.state.Snapshot().Lineage(), withdrawnSuffix)
		return
	}
	if id := historyID(a.state.Snapshot()); id != "" {
		tags[leader.TagHistory] = id
		return
	}
	// After a start, the state may be behind what the server knew.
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

// historyID names the history of a server's data, "" before level 1. The part before the dot is the lineage as logs
// show it. The part behind it tells apart servers whose data got mixed under an older version.
func historyID(s *state.Snapshot) string {
	if s.Level() == 0 {
		return ""
	}
	return fmt.Sprintf("%.8s.%04x", s.Lineage(), uint16(s.MixTag()))
}

// sameHistory returns the servers that hold the same data as an agent does. If there is none, because the cluster was restored
// or the agent has no data yet, it returns the largest group that agrees, of those with a server alive. Servers without data
// belong to every group. So do old ones, which do not tell their history, unless they are most.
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
