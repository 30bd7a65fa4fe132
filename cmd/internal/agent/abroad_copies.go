package agent

import (
	"muster/catalog"
	"muster/catalog/httpapi"
	"muster/catalog/view"
	"muster/dns/resolve"
)

// snapshot is what prepared queries are answered from for a datacenter, over HTTP. However old that
// is, it is all that this agent knows.
func (b *abroad) snapshot(dc string) (*catalog.Snapshot, error) {
	v, known := b.find(dc)
	switch {
	case !known:
		return nil, catalog.Errorf(catalog.NotFound, "no datacenter %q", dc)
	case v == nil || !v.Status().Ready:
		return nil, catalog.Errorf(catalog.Unavailable, "nothing is known of datacenter %q yet", dc)
	}
	return v.State().Snapshot(), nil
}

// source is what DNS answers from for a datacenter.
func (b *abroad) source(dc string) (resolve.View, bool) {
	v, known := b.find(dc)
	if v == nil {
		return resolve.View{}, known
	}
	s := v.Status()
	return resolve.View{Snapshot: v.State().Snapshot(), Ready: s.Ready, Age: s.Age, Stopped: b.outOfFailover(dc, v)}, true
}

// copy tells how good what this agent holds of a datacenter is.
func (b *abroad) copy(dc string) httpapi.Copy {
	v, _ := b.view(dc)
	if v == nil {
		return httpapi.Copy{Missing: true}
	}
	s := v.Status()
	c := httpapi.Copy{Age: s.Age, Missing: !s.Ready, Old: s.Age > b.maxAge()}
	c.KnownLeader = s.Connected && s.Leader != "" && !c.Old // a client's server goes on naming the last one
	c.Reason, _ = v.Datacenters().StoppedFor(dc)
	switch {
	case b.outOfFailover(dc, v):
		c.Fitness = catalog.Stopped
	case c.Old:
		c.Fitness = catalog.Lost
	}
	return c
}

// outOfFailover reports whether a datacenter was taken out of failover, for this one or by itself for all.
func (b *abroad) outOfFailover(dc string, v *view.View) bool {
	_, byItself := v.Datacenters().StoppedFor(dc)
	return byItself || b.stopped(dc)
}
