package agent

import (
	"cmp"
	"net/http"
	"slices"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// agreed returns what the servers of this datacenter agree on about datacenters. It is nil while they do not: until all of them
// run a version that knows of it, and on a client until a server has told it.
func (a *Agent) agreed() *catalog.Datacenters {
	if a.replica == nil {
		return a.view.Datacenters()
	}
	d, _ := a.state.Snapshot().Datacenters()
	return d
}

// otherDatacenters returns the names of all other datacenters, the nearest first as far as is known, and whether there
// can be no further one. Else gossip tells, which forgets.
func (a *Agent) otherDatacenters() (names []string, all bool) {
	list := a.agreed()
	if list == nil {
		return a.nearestMet()[1:], false
	}
	own := catalog.Fold(a.config().Datacenter)
	var met []gossip.Member // none on a client
	if a.wan != nil {
		met = a.wan.MembersAndPruned()
	}
	for i := range list.Known {
		if d := &list.Known[i]; d.Name != own && !haveLeft(d, met) {
			names = append(names, d.Name)
		}
	}
	for _, m := range met {
		if dc := catalog.Fold(m.Datacenter); m.Server && m.Status == gossip.Alive && !m.Remembered && dc != own && !slices.Contains(names, dc) {
			names = append(names, dc) // the leader has yet to hear of it
		}
	}
	return names, true
}

// haveLeft reports whether all servers of a datacenter have left, which the leader is about to find out as well.
func haveLeft(d *catalog.Datacenter, members []gossip.Member) bool {
	left := 0
	for _, m := range members {
		if m.Status == gossip.Left && slices.Contains(d.Servers, m.Name) {
			left++
		}
	}
	return left > 0 && left == len(d.Servers)
}

// nearestDatacenters returns the names of all known datacenters: this one, then the others, the nearest first. The order
// is the same on all agents of the datacenter.
func (a *Agent) nearestDatacenters() []string {
	others, _ := a.otherDatacenters()
	return append([]string{a.config().Datacenter}, others...)
}

// nearestMet returns the names of the datacenters that gossip knows: this one, then the others by distance, those
// without an estimate last, by name.
func (a *Agent) nearestMet() []string {
	names, distances := a.datacenters(), a.distances()
	slices.SortStableFunc(names[1:], func(x, y string) int { return cmp.Compare(distanceOf(distances, x), distanceOf(distances, y)) })
	return names
}

// ways returns the server ports of another datacenter's servers that gossip thinks alive, but for those of another cluster
// that uses its name.
func (a *Agent) ways(dc string) []string {
	at := a.remoteServers(dc)
	d := a.agreed().Find(dc)
	if d == nil || len(d.Others) == 0 {
		return at
	}
	others := map[string]bool{}
	for _, m := range a.wan.Members() {
		if slices.ContainsFunc(d.Others, func(o catalog.OtherServer) bool { return o.Name == m.Name }) {
			others[m.RPC.String()] = true
		}
	}
	return slices.DeleteFunc(at, func(addr string) bool { return others[addr] })
}

// leaveOther has the view of a datacenter follow another server if the present one belongs to another cluster of that name.
func (a *Agent) leaveOther(dc, server string) {
	if d := a.agreed().Find(dc); a.wan != nil && d != nil && len(d.Others) > 0 &&
		slices.Contains(a.remoteServers(dc), server) && !slices.Contains(a.ways(dc), server) {
		a.forwarder.Refollow(dc)
	}
}

// leaderAbroad is how this server sees other datacenters while it leads; nil: it gossips with none.
func (a *Agent) leaderAbroad() *leader.Abroad {
	if a.wan == nil {
		return nil
	}
	return &leader.Abroad{
		Members: func() ([]gossip.Member, <-chan struct{}) {
			changed := a.wan.Changed() // first, so that no change is missed
			return a.wan.MembersAndPruned(), changed
		},
		Distances: a.distances, Greet: a.forwarder.Peek,
		Held: func(dc string) catalog.Lineage {
			v, held := a.abroad.view(dc)
			if !held {
				return catalog.Lineage{}
			}
			return v.State().Snapshot().Lineage()
		},
	}
}

// remote returns what serves a request in another datacenter, for [httpapi.Places].
func (a *Agent) remote(dc string) (http.Handler, bool) {
	dc = catalog.Fold(dc)
	if _, known := a.abroad.find(dc); !known && len(a.ways(dc)) == 0 {
		return nil, false
	}
	return a.forwarder.ProxyTo(dc, func() []string { return a.ways(dc) }), true
}
