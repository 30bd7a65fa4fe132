package agent

import (
	"cmp"
	"net/http"
	"slices"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

// Replicated returns the list of datacenters in the local catalog. It is nil until all servers run a release that has
// the list, and on a client until a server has sent it.
func (a *Agent) agreed() *catalog.Datacenters {
	if a.replica == nil {
		return a.view.Datacenters()
	}
	d, _ := a.state.Snapshot().Datacenters()
	return d
}

// remotes returns the names of the remote datacenters, nearest first, and whether the list is complete. Without the
// replicated list it falls back to gossip, which forgets datacenters.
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
			names = append(names, dc) // the leader has not recorded it yet
		}
	}
	return names, true
}

// haveLeft reports whether all servers of a datacenter have left. The leader is then about to remove it.
func haveLeft(d *catalog.Datacenter, members []gossip.Member) bool {
	left := 0
	for _, m := range members {
		if m.Status == gossip.Left && slices.Contains(d.Servers, m.Name) {
			left++
		}
	}
	return left > 0 && left == len(d.Servers)
}

// Nearest returns the names of all known datacenters: the local one, then the others by distance. All agents of a
// datacenter use the same order.
func (a *Agent) nearestDatacenters() []string {
	others, _ := a.otherDatacenters()
	return append([]string{a.config().Datacenter}, others...)
}

// nearestByGossip returns the datacenters that gossip knows: the local one, then the others by distance. Those without
// an estimate come last, by name.
func (a *Agent) nearestMet() []string {
	names, distances := a.datacenters(), a.distances()
	slices.SortStableFunc(names[1:], func(x, y string) int { return cmp.Compare(distanceOf(distances, x), distanceOf(distances, y)) })
	return names
}

// Servers returns the RPC addresses of a remote datacenter's live servers, except those of another cluster that uses
// the same datacenter name.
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

// checkFeedServer moves a datacenter's feed to another server if the current one belongs to another cluster with the
// same datacenter name.
func (a *Agent) leaveOther(dc, server string) {
	if d := a.agreed().Find(dc); a.wan != nil && d != nil && len(d.Others) > 0 &&
		slices.Contains(a.remoteServers(dc), server) && !slices.Contains(a.ways(dc), server) {
		a.forwarder.Refollow(dc)
	}
}

// LeaderConfig returns what the leader needs to track remote datacenters, or nil if this server is not in the WAN pool.
func (a *Agent) leaderAbroad() *leader.Abroad {
	if a.wan == nil {
		return nil
	}
	return &leader.Abroad{
		Members: func() ([]gossip.Member, <-chan struct{}) {
			changed := a.wan.Changed() // before the read, so that no change is missed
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

// Proxy returns a handler that forwards requests to a remote datacenter, and whether the datacenter may exist.
func (a *Agent) remote(dc string) (http.Handler, bool) {
	dc = catalog.Fold(dc)
	if _, known := a.abroad.find(dc); !known && len(a.ways(dc)) == 0 {
		return nil, false
	}
	return a.forwarder.ProxyTo(dc, func() []string { return a.ways(dc) }), true
}
