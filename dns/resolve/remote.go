package resolve

import (
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns/internal/wire"
)

// RemoteCopy identifies this agent's copy of another datacenter's catalog. The zero value means none.
type RemoteCopy struct {
	Datacenter string
	Index      uint64
	Age        time.Duration
}

// AppendAge appends the text of the extended error for a stale answer from the copy. b must be empty.
func (c RemoteCopy) AppendAge(b []byte) []byte {
	b = strconv.AppendQuote(append(b, "the copy of datacenter "...), c.Datacenter)
	b = append(append(b, " is "...), c.Age.Round(time.Second).String()...)
	return wire.Printable(append(b, " old"...))
}

// copyState is all that decides how an answer uses another datacenter's copy. The copy's age matters only where it
// passes a limit.
type copyState struct {
	known, ready, stopped bool
	stale                 bool // older than Config.StaleAfter
	lost                  bool // older than Config.FailoverMaxAge
	tooOld                bool // older than Config.MaxStale
	tooOldByName          bool // too old for the datacenter's own names; see Config.MaxStaleOf
}

// stateOf judges the view of another datacenter, whose name is in lower case.
func (r *Resolver) stateOf(dc string, v *View, known bool) copyState {
	limit, own := r.maxAgeOf[dc]
	if !own {
		limit = r.maxAge
	}
	return copyState{
		known: known, ready: v.Ready, stopped: v.Stopped,
		stale: v.Age > r.cfg.StaleAfter, lost: v.Age > r.cfg.FailoverMaxAge, tooOld: v.Age > r.maxAge, tooOldByName: v.Age > limit,
	}
}

// copyOf returns the view of another datacenter, and makes the answer depend on its state.
func (l *lookup) copyOf(dc string) (View, copyState) {
	r, remote := l.Resolver, l.view.Remote
	if remote == nil {
		return View{}, copyState{}
	}
	dc = catalog.Fold(dc)
	v, known := remote.DNSView(dc)
	was := r.stateOf(dc, &v, known)
	if l.snap.Dependencies == nil {
		return v, was
	}
	var rows state.Generation // a copy that is opened again has new watches
	if was.ready {
		rows = v.Snapshot.Generation()
	}
	l.snap.While(func(time.Time) bool {
		v, known := remote.DNSView(dc)
		return r.stateOf(dc, &v, known) == was && (!v.Ready || rows.SameState(v.Snapshot.Generation()))
	})
	return v, was
}

// standings returns the list of the other datacenters, and makes the answer depend on it.
func (l *lookup) standings() *Standings {
	remote := l.view.Remote
	if remote == nil {
		return &Standings{}
	}
	list := remote.Standings()
	l.snap.While(func(time.Time) bool { return remote.Standings() == list })
	return list
}

// remoteDatacenter answers a name in another datacenter from this agent's copy of its catalog.
func (l *lookup) remoteDatacenter(r request, qtype uint16) Answer {
	v, is := l.copyOf(r.dc)
	is.tooOld = is.tooOldByName
	there, why := l.inCopy(r.dc, &v, is)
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

// inDatacenter returns a copy of the lookup that reads a datacenter, or nil and the reason.
func (l *lookup) inDatacenter(dc string) (there *lookup, why Kind) {
	if catalog.EqualFold(dc, l.cfg.Datacenter) {
		c := *l
		c.snap = reader{l.view.Snapshot, l.snap.Dependencies, l.snap.aclFilter, false}
		c.dc, c.stale, c.copy = l.cfg.Datacenter, false, RemoteCopy{}
		return &c, OK
	}
	v, is := l.copyOf(dc)
	return l.inCopy(dc, &v, is)
}

// inCopy is inDatacenter for the result of copyOf.
func (l *lookup) inCopy(dc string, v *View, is copyState) (there *lookup, why Kind) {
	switch {
	case !is.known:
		return nil, UnknownDatacenter
	case !is.ready:
		return nil, NotReady
	case is.tooOld:
		return nil, TooStale
	}
	c := *l
	c.snap = reader{v.Snapshot, l.snap.Dependencies, l.snap.aclFilter, l.cfg.TranslateWAN}
	c.dc, c.stale = catalog.Fold(dc), is.stale
	c.copy = RemoteCopy{c.dc, v.Snapshot.Index, v.Age}
	return &c, OK
}
