// Package federation connects an agent to remote datacenters. A [Directory] knows which of them exist and how to reach
// them, and [Views] keeps a copy of each one's catalog.
package federation

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/consensus/gossip"
)

// Directory knows which datacenters exist, how far away they are, and which of their servers to use.
type Directory struct {
	Datacenter string // the local one
	Server     bool
	WAN        *gossip.Pool         // nil on clients, and where it is off
	MaxAge     func() time.Duration // of a copy that failover prefers
	Node       Node
}

// Node is this agent as a member of its own datacenter.
type Node interface {
	Ready() bool                      // it has a catalog
	IsCurrent() bool                  // that catalog follows the cluster
	Age() time.Duration               // since it was last known to be current
	Replicated() *catalog.Datacenters // the catalog's list, or nil
	Datacenters() []string            // those that gossip knows, the local one first
	RemoteServers(dc string) []string // the RPC addresses of live servers in the WAN pool
}

// remotes returns the names of the remote datacenters, nearest first, and whether the list is complete. Without the
// replicated list it falls back to gossip, which forgets datacenters.
func (dir *Directory) remotes() (names []string, all bool) {
	list := dir.Node.Replicated()
	if list == nil {
		return dir.nearestByGossip()[1:], false
	}
	own := catalog.Fold(dir.Datacenter)
	var met []gossip.Member // none on a client
	if dir.WAN != nil {
		met = dir.WAN.MembersAndPruned()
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
func (dir *Directory) Nearest() []string {
	others, _ := dir.remotes()
	return append([]string{dir.Datacenter}, others...)
}

// nearestByGossip returns the datacenters that gossip knows: the local one, then the others by distance. Those without
// an estimate come last, by name.
func (dir *Directory) nearestByGossip() []string {
	names, distances := dir.Node.Datacenters(), dir.Distances()
	slices.SortStableFunc(names[1:], func(x, y string) int { return cmp.Compare(distanceOf(distances, x), distanceOf(distances, y)) })
	return names
}

// Servers returns the RPC addresses of a remote datacenter's live servers, except those of another cluster that uses
// the same datacenter name.
func (dir *Directory) Servers(dc string) []string {
	return dir.withoutOthers(dc, dir.Node.RemoteServers(dc))
}

// isFailedServer reports whether an RPC address belongs to a server of a datacenter that gossip counts as failed.
func (dir *Directory) isFailedServer(dc, addr string) bool {
	return dir.WAN != nil && slices.ContainsFunc(dir.WAN.Members(), func(m gossip.Member) bool {
		return m.Status == gossip.Failed && m.RPC.String() == addr && catalog.EqualFold(m.Datacenter, dc)
	})
}

// withoutOthers removes the RPC addresses of another cluster that uses the same datacenter name.
func (dir *Directory) withoutOthers(dc string, at []string) []string {
	d := dir.Node.Replicated().Find(dc)
	if len(at) == 0 || d == nil || len(d.Others) == 0 { // at is empty without a WAN pool
		return at
	}
	others := map[string]bool{}
	for _, m := range dir.WAN.Members() {
		if slices.ContainsFunc(d.Others, func(o catalog.OtherServer) bool { return o.Name == m.Name }) {
			others[m.RPC.String()] = true
		}
	}
	return slices.DeleteFunc(at, func(addr string) bool { return others[addr] })
}

// Coordinates returns the WAN coordinates of this server and of the servers it has pinged, by datacenter.
func (dir *Directory) Coordinates() []api.CoordinateDatacenter {
	if dir.WAN == nil {
		return nil
	}
	at := dir.WAN.Coordinates()
	var out []api.CoordinateDatacenter
	members := dir.WAN.Members()
	slices.SortStableFunc(members, func(x, y gossip.Member) int { return cmp.Compare(x.Datacenter, y.Datacenter) })
	for _, m := range members {
		c, known := at[m.Name]
		if !known || m.Status == gossip.Left {
			continue
		}
		if len(out) == 0 || out[len(out)-1].Datacenter != m.Datacenter {
			out = append(out, api.CoordinateDatacenter{Datacenter: m.Datacenter, AreaID: "wan"})
		}
		last := &out[len(out)-1]
		last.Coordinates = append(last.Coordinates, api.CoordinateEntry{
			Node: strings.TrimSuffix(m.Name, "."+m.Datacenter), Coord: (*catalog.Coordinate)(&c),
		})
	}
	return out
}

// Distances returns the median round-trip time from this server to each datacenter's servers, by folded name.
func (dir *Directory) Distances() map[string]time.Duration {
	if dir.WAN == nil {
		return nil
	}
	own, ok := dir.WAN.Coordinate()
	if !ok {
		return nil
	}
	return medians((*catalog.Coordinate)(&own), dir.Coordinates())
}

// medians returns the median round-trip time from a coordinate to each datacenter's servers, by folded name.
func medians(from *catalog.Coordinate, to []api.CoordinateDatacenter) map[string]time.Duration {
	out := map[string]time.Duration{}
	for _, dc := range to {
		var trips []time.Duration
		for _, server := range dc.Coordinates {
			trips = append(trips, from.RTT(server.Coord))
		}
		slices.Sort(trips)
		out[catalog.Fold(dc.Datacenter)] = trips[len(trips)/2]
	}
	return out
}

func distanceOf(distances map[string]time.Duration, dc string) time.Duration {
	if d, known := distances[catalog.Fold(dc)]; known {
		return d
	}
	return math.MaxInt64
}
