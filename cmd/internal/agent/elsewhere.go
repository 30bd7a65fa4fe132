package agent

import (
	"math"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/view"
	"muster/consensus/gossip"
)

// Datacenters returns the state of the remote datacenters as this agent sees it, by name.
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

// datacenterState summarizes a datacenter from its gossip members and the local copy of its catalog. It counts as lost
// when the copy is older than staleAfter. Without a copy, the age is measured from began.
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

// ages returns the age of each datacenter's catalog in seconds, or NaN if this agent has no copy.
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
