package agent

import (
	"context"
	"fmt"
	"strings"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

const (
	// outsiderDelay is how long most servers must have had another history before this one steps aside. After a
	// restore, servers publish their new history one by one.
	outsiderTime  = 5 * time.Second
	outsiderEvery = time.Second
)

// WatchHistories sets this server aside while most local servers have the data of another cluster, because its answers
// would differ from those of all other agents. DNS then fails, consistent reads and writes are refused, and stale reads
// still work. It returns when ctx ends.
func (a *Agent) watchHistories(ctx context.Context) {
	defer a.replica.SetAside(nil)
	since := time.Time{}
	for ctx.Err() == nil {
		met := a.lan.Changed() // before the read, so that no change is missed
		snap := a.state.Snapshot()
		others := outnumbered(a.lan.Members(), a.config().Datacenter, snap.History())
		switch {
		case others == "":
			if a.outsider.Swap(false) {
				a.replica.SetAside(nil)
				a.logs.Info("this server has the data of the cluster again")
			}
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= outsiderTime && !a.outsider.Load():
			err := fmt.Errorf("this server has the data of another cluster (history %.8s) than %s: `muster doctor` says what to do", snap.Lineage(), others)
			a.replica.SetAside(err)
			a.outsider.Store(true)
			a.logs.Error("this server withdraws: DNS and consistent reads fail until it has the cluster's data", "error", err, "remedy", consensus.Remedy)
		}
		rest(ctx, outsiderEvery)
		if others == "" {
			select {
			case <-ctx.Done():
			case <-met:
			case <-snap.HistoryChanged():
			}
		}
	}
}

// outnumbered names the servers with another cluster's data if they outnumber those with this history, and returns ""
// otherwise. Servers that only missed a restore or a recovery do not count.
func outnumbered(members []gossip.Member, datacenter string, own catalog.History) string {
	if own.Level == 0 {
		return ""
	}
	groups := map[string][]string{}
	for _, m := range members {
		lineage, _, _ := strings.Cut(m.Tags[leader.TagHistory], ".")
		if m.Server && m.Status == gossip.Alive && lineage != "" && lineage != leader.UnknownHistory && catalog.EqualFold(m.Datacenter, datacenter) {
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
