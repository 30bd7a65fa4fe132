package dns

import (
	"time"

	"muster/catalog"
)

// RemoteCopy identifies this agent's copy of another datacenter's catalog. The zero value means none.
type RemoteCopy struct {
	Datacenter string
	Index      uint64
	Age        time.Duration
}

// remoteDatacenter answers a name in another datacenter from this agent's copy of its catalog.
func (l *lookup) remoteDatacenter(r request, qtype uint16) Answer {
	limit, own := l.maxAgeOf[catalog.Fold(r.dc)]
	if !own {
		limit = l.maxAge
	}
	there, why := l.inDatacenter(r.dc, limit)
	switch {
	case there != nil:
		a := there.local(r, qtype)
		a.Stale = a.Stale || there.stale
		if a.Copy == (RemoteCopy{}) { // otherwise an alias or a prepared query has set it
			a.Copy = there.copy
		}
		return a
	case why == UnknownDatacenter:
		return l.nxdomain(Reason{Kind: why, Subject: r.dc})
	}
	return Failed(why)
}

// inDatacenter returns a copy of the lookup that reads another datacenter, or nil and the reason. limit is the maximum
// age of that datacenter's catalog.
func (l *lookup) inDatacenter(dc string, limit time.Duration) (there *lookup, why Kind) {
	c := *l
	if catalog.EqualFold(dc, l.cfg.Datacenter) {
		c.snap, c.dc, c.stale, c.copy = reader{l.view.Snapshot, l.snap.Dependencies, l.snap.aclFilter, false}, l.cfg.Datacenter, false, RemoteCopy{}
		return &c, OK
	}
	if l.view.Remote == nil {
		return nil, UnknownDatacenter
	}
	l.snap.markUncacheable()
	v, known := l.view.Remote(dc)
	switch {
	case !known:
		return nil, UnknownDatacenter
	case !v.Ready:
		return nil, NotReady
	case v.Age > limit:
		return nil, TooStale
	}
	c.copy = RemoteCopy{catalog.Fold(dc), v.Snapshot.Index, v.Age}
	c.snap, c.dc, c.stale = reader{v.Snapshot, l.snap.Dependencies, l.snap.aclFilter, l.cfg.TranslateWAN}, catalog.Fold(dc), v.Age > l.cfg.StaleAfter
	return &c, OK
}
