package apibackend

import (
	"math"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/metrics"
)

// UpdateGauges refreshes the gauges that are computed on demand. Call it before metrics are gathered.
func (rp *Reporter) UpdateGauges() {
	snap := rp.Node.State.Snapshot()
	n := snap.Counts()
	rp.Metrics.Catalog.Set(n.Nodes, n.Instances, n.Checks, n.Keys, snap.Index)
	rp.Metrics.Catalog.Behind(rp.Node.Behind(), rp.Node.Age())
	rp.Metrics.Load.Set(snap.Stored().Keys, snap.Stored().Services, rp.Admission.Limit(), rp.Admission.Callers.Refused())
	rp.Metrics.Datacenters.Set(rp.ages())
	rp.Metrics.Cluster.LeaderKnown(rp.Node.HasLeader() && rp.Node.IsServed())
	rp.Metrics.Cluster.Health(rp.excluded(), rp.Role.verdictsPausedFor() > 0)
	rp.Metrics.Cluster.OutOfReach(len(rp.Reach.OutOfReach().Names()))
	rp.Metrics.Cluster.AddressMissing(rp.MissingAddress() != "")
	rp.Metrics.Cluster.ClockOffset(rp.Node.Clock.Deviation())
	rp.Metrics.Cluster.NotLeading()
	rp.Role.updateGauges(rp.Metrics)
	var expiry [3]time.Time // zero for a listener without certificates
	for i, store := range []*certs.Store{rp.Node.Certs, rp.HTTPSCerts, rp.DNSCerts} {
		if store != nil {
			expiry[i] = store.Expiry()
		}
	}
	rp.Metrics.Certs.Set(expiry[0], expiry[1], expiry[2])
	byStatus := map[catalog.Status]int{}
	for _, c := range rp.Store.Checks() {
		byStatus[c.Status]++
	}
	rp.Metrics.Observers.SetUnobserved(len(rp.Observer.AllUnobserved(snap)))
	rp.updateGuardGauges(snap)
	rp.Metrics.Tags.Set(tagConflicts(snap))
	rp.updateSourceGauges()
	rp.Metrics.Config.SetMistakes(len(rp.Files.Mistakes()), rp.Files.WrongFile())
	rp.Metrics.Config.SetMissingListeners(len(rp.Listeners.Missing()))
	denied, noRoom := rp.refusals()
	rp.Metrics.ACL.SetRefusedRegistrations(len(denied))
	rp.Metrics.Load.SetRooms(snap.Room(), snap.FullestAccount().Bytes, len(noRoom))
	rp.Metrics.Checks.Set(byStatus[catalog.Passing], byStatus[catalog.Warning], byStatus[catalog.Critical])
	rp.Metrics.Checks.SetUnprobed(rp.Probes.CountUnprobed())
}

func (rp *Reporter) updateGuardGauges(snap *state.Snapshot) {
	on, lifted, failed, starting := 0, 0, 0, 0
	brakes, _ := snap.Brakes()
	for _, b := range brakes {
		if b.Lifted {
			lifted++
		} else {
			on++
		}
	}
	transitions, _ := snap.Transitions()
	for _, r := range transitions {
		if r.Failed {
			failed++
		} else {
			starting++
		}
	}
	rp.Metrics.Guards.Set(on, lifted, failed, starting)
}

func (rp *Reporter) updateSourceGauges() {
	all := map[string]metrics.SourceReading{}
	for _, s := range rp.Sources.own() {
		r, more := all[s.Kind]
		all[s.Kind] = metrics.SourceReading{Current: s.Current && (r.Current || !more), Services: r.Services + s.Services}
	}
	rp.Metrics.Sources.Set(all)
	oldest := map[string]time.Duration{}
	for _, c := range rp.Sources.External.Copies(rp.Node.State.Snapshot()) {
		oldest[c.Kind] = max(oldest[c.Kind], c.Age)
	}
	rp.Metrics.Sources.SetAges(oldest)
}

// ages returns the age of each datacenter's catalog in seconds, or NaN if this agent has no copy.
func (rp *Reporter) ages() map[string]float64 {
	out := map[string]float64{rp.Node.Config().Datacenter: rp.Node.Age().Seconds()}
	for _, dc := range rp.Views.Nearest()[1:] {
		out[dc] = math.NaN()
		if v, held := rp.Views.View(dc); held {
			if s := v.Status(); s.Ready {
				out[dc] = s.Age.Seconds()
			}
		}
	}
	return out
}
