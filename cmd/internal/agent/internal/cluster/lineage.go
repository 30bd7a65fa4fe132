package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// maxPeers limits how many peers a server with an unknown lineage lists in its tags.
const maxPeers = 9

// withdrawnSuffix ends the lineage tag of a server that other agents must not use.
const withdrawnSuffix = ".withdrawn"

func isWithdrawn(m gossip.Member) bool {
	return strings.HasSuffix(m.Tags[leader.TagLineage], withdrawnSuffix)
}

// addLineageTags adds the gossip tags that describe this server's lineage.
func (in *Integrity) addLineageTags(tags map[string]string) {
	if in.sidelined() { // a lineage of its own, so agents of every release avoid this server
		tags[leader.TagLineage] = fmt.Sprintf("%.8s%s", in.Node.State.Snapshot().Lineage(), withdrawnSuffix)
		return
	}
	if id := lineageID(in.Node.State.Snapshot()); id != "" {
		tags[leader.TagLineage] = id
		return
	}
	// After a start, the state may still lag behind the raft log.
	if h := in.Node.Replica.Ancestry(); h.Level > 0 {
		tags[leader.TagLineage] = fmt.Sprintf("%.8s", h.Lineage)
		return
	}
	servers := in.Node.Replica.Servers()
	if len(servers) == 0 {
		return
	}
	var peers []string
	for _, s := range servers[:min(len(servers), maxPeers)] {
		peers = append(peers, leader.PeerName(s.ID))
	}
	tags[leader.TagLineage], tags[leader.TagPeers] = leader.UnknownLineage, strings.Join(peers, " ")
}

// lineageID identifies the lineage of a server's data, or is "" before level 1. The part before the dot is the lineage
// as logs show it. The part after it distinguishes servers whose data got mixed under an older release.
func lineageID(s *state.Snapshot) string {
	if s.Level() == 0 {
		return ""
	}
	return fmt.Sprintf("%.8s.%04x", s.Lineage(), uint16(s.MixTag()))
}

// sameLineage returns the servers whose lineage is own. If there is none, because the cluster was restored or the agent
// has no data yet, it returns the largest group with a common lineage and a live server. Servers without data belong to
// every group. So do older servers that publish no lineage, unless they are the largest group.
func sameLineage(servers []gossip.Member, own string) []gossip.Member {
	groups, alive := map[string]int{}, map[string]bool{}
	for _, m := range servers {
		h := m.Tags[leader.TagLineage]
		alive[h] = alive[h] || m.Status == gossip.Alive
		if h != "" || m.Tags[leader.TagState] == "1" {
			groups[h]++
		}
		if isWithdrawn(m) {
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
		h := m.Tags[leader.TagLineage]
		return h != "" && h != own
	})
}

const (
	// outsiderDelay is how long most servers must have had another lineage before this one steps aside. After a
	// restore, servers publish their new lineage one by one.
	outsiderDelay    = 5 * time.Second
	outsiderInterval = time.Second
)

// WatchLineages sets this server aside while most local servers have the data of another cluster, because its answers
// would differ from those of all other agents. DNS then fails, consistent reads and writes are refused, and stale reads
// still work. It returns when ctx ends.
func (in *Integrity) WatchLineages(ctx context.Context) {
	defer in.Node.Replica.Fence(nil)
	since := time.Time{}
	for ctx.Err() == nil {
		changed := in.Node.LAN.Changed() // before the read, so that no change is missed
		snap := in.Node.State.Snapshot()
		others := outnumbered(in.Node.LAN.Members(), in.Node.Config().Datacenter, snap.Ancestry())
		switch {
		case others == "":
			if in.outsider.Swap(false) {
				in.Node.Replica.Fence(nil)
				in.Logger.Info("this server has the data of the cluster again")
			}
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= outsiderDelay && !in.outsider.Load():
			err := fmt.Errorf("this server has the data of another cluster (history %.8s) than %s: `muster doctor` says what to do", snap.Lineage(), others)
			in.Node.Replica.Fence(err)
			in.outsider.Store(true)
			in.Logger.Error("this server withdraws: DNS and consistent reads fail until it has the cluster's data", "error", err, "remedy", consensus.ConflictRemedy)
		}
		_ = wait.Sleep(ctx, outsiderInterval)
		if others == "" {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-snap.LineageChanged():
			}
		}
	}
}

// outnumbered names the servers with another cluster's data if they outnumber those with this lineage, and returns ""
// otherwise. Servers that only missed a restore or a recovery do not count.
func outnumbered(members []gossip.Member, datacenter string, own catalog.Ancestry) string {
	if own.Level == 0 {
		return ""
	}
	groups := map[string][]string{}
	for _, m := range members {
		lineage, _, _ := strings.Cut(m.Tags[leader.TagLineage], ".")
		if m.Server && m.Status == gossip.Alive && lineage != "" && lineage != leader.UnknownLineage && catalog.EqualFold(m.Datacenter, datacenter) {
			groups[lineage] = append(groups[lineage], m.Name)
		}
	}
	ours := 0
	for lineage, names := range groups {
		if own.Includes(lineage) {
			ours += len(names)
			delete(groups, lineage)
		}
	}
	for lineage, names := range groups {
		if len(names) > max(ours, 1) {
			return fmt.Sprintf("%s (history %s)", strings.Join(names, ", "), lineage)
		}
	}
	return ""
}
