package agent

import (
	"time"

	"muster/catalog"
	"muster/catalog/httpapi"
	"muster/consensus/certs"
)

// UpdateGauges refreshes the gauges that are computed on demand. Call it before metrics are gathered.
func (a *Agent) measure() {
	snap := a.state.Snapshot()
	n := snap.Counts()
	a.metrics.Catalog.Set(n.Nodes, n.Instances, n.Checks, n.Keys, snap.Index)
	a.metrics.Catalog.Behind(a.behind(), a.age())
	a.metrics.Datacenters.Set(a.ages())
	a.measureSecondaries()
	a.metrics.Cluster.LeaderKnown(a.knowsLeader())
	a.metrics.Cluster.DataDiffers(a.difference() != "", a.withdrawn())
	a.metrics.Cluster.NotLeading()
	if a.replica != nil && a.isLeader() {
		if servers, err := (*operator)(a).Health(); err == nil { // an error means that leadership was just lost
			a.metrics.Cluster.Autopilot(httpapi.Tolerance(servers))
		}
	}
	var expiry [3]time.Time // zero where a door has no certificates
	for i, store := range []*certs.Store{a.rpcCerts, a.httpsCerts, a.dnsCerts} {
		if store != nil {
			expiry[i] = store.Expiry()
		}
	}
	a.metrics.Certs.Set(expiry[0], expiry[1], expiry[2])
	byStatus := map[catalog.Status]int{}
	for _, c := range a.store.Checks() {
		byStatus[c.Status]++
	}
	a.measureGuards(snap)
	a.measureSources()
	a.metrics.ACL.SetRefusedRegistrations(len(a.syncer.Refusals()))
	a.metrics.Checks.Set(byStatus[catalog.Passing], byStatus[catalog.Warning], byStatus[catalog.Critical])
}
