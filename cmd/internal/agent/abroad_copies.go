package agent

import (
	"muster/catalog"
	"muster/catalog/httpapi"
	"muster/catalog/view"
	"muster/dns"
)

// Snapshot returns a remote datacenter's catalog for prepared queries over HTTP. It returns the data regardless of its
// age, because the agent has nothing newer.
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

// DNSView returns what DNS answers from for a remote datacenter, and whether the datacenter may exist.
func (b *abroad) source(dc string) (dns.View, bool) {
	v, known := b.find(dc)
	if v == nil {
		return dns.View{}, known
	}
	s := v.Status()
	return dns.View{Snapshot: v.State().Snapshot(), Ready: s.Ready, Age: s.Age, Stopped: b.outOfFailover(dc, v)}, true
}

// Freshness describes the age and usability of this agent's copy of a remote datacenter.
func (b *abroad) copy(dc string) httpapi.Copy {
	v, _ := b.view(dc)
	if v == nil {
		return httpapi.Copy{Missing: true}
	}
	s := v.Status()
	c := httpapi.Copy{Age: s.Age, Missing: !s.Ready, Old: s.Age > b.maxAge()}
	c.KnownLeader = s.Connected && s.Leader != "" && !c.Old // a client's server keeps reporting the last known leader
	c.Reason, _ = v.Datacenters().StoppedFor(dc)
	switch {
	case b.outOfFailover(dc, v):
		c.Fitness = catalog.Stopped
	case c.Old:
		c.Fitness = catalog.Lost
	}
	return c
}

// outOfFailover reports whether a datacenter is excluded from failover, either here or by its own operator.
func (b *abroad) outOfFailover(dc string, v *view.View) bool {
	_, byItself := v.Datacenters().StoppedFor(dc)
	return byItself || b.stopped(dc)
}
