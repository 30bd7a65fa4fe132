package agent

import (
	"math"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/view"
	"muster/consensus/gossip"
)

// datacentersSeen is how the other datacenters stand, by name, as far as this agent sees.
func (a *Agent) datacentersSeen() map[string]api.OtherDatacenter {
	var members []gossip.Member
	if a.wan != nil {
		members = a.wan.Members()
	}
	out := map[string]api.OtherDatacenter{}
	for _, dc := range a.nearestDatacenters()[1:] {
		var copied view.Status
		if v, held := a.abroad.view(dc); held {
			copied = v.Status()
		}
		out[dc] = judgeDatacenter(dc, members, copied, a.config().DNSConfig().StaleAfter, a.started)
	}
	return out
}

// judgeDatacenter is how one stands, by the servers that gossip knows and the copy of its catalog. It is lost
// since the copy was current, when that is longer ago than staleAfter. Without a copy it was never in reach since began.
func judgeDatacenter(dc string, members []gossip.Member, copied view.Status, staleAfter time.Duration, began time.Time) api.OtherDatacenter {
	var out api.OtherDatacenter
	for _, m := range members {
		if !catalog.EqualFold(m.Datacenter, dc) || m.Status == gossip.Left {
			continue
		}
		out.Servers++
		if m.Status == gossip.Alive {
			out.Alive++
		}
	}
	since := began
	if copied.Ready {
		out.CopyIndex, out.CopyAge = copied.Index, copied.Age.Round(time.Millisecond).String()
		since = time.Now().Add(-copied.Age)
	}
	if time.Since(since) > staleAfter {
		since = since.Round(time.Second).UTC()
		out.LostSince = &since
	}
	return out
}

// ages is how old the catalogs are that this agent answers from, by datacenter; NaN for one that it has none of.
func (a *Agent) ages() map[string]float64 {
	out := map[string]float64{a.config().Datacenter: a.age().Seconds()}
	for _, dc := range a.nearestDatacenters()[1:] {
		out[dc] = math.NaN()
		if v, held := a.abroad.view(dc); held {
			if s := v.Status(); s.Ready {
				out[dc] = s.Age.Seconds()
			}
		}
	}
	return out
}
