package agent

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

// Coordinates returns the WAN coordinates of this server and of the servers it has pinged, by datacenter.
func (a *Agent) coordinatesAbroad() []api.CoordinateDatacenter {
	if a.wan == nil {
		return nil
	}
	at := a.wan.Coordinates()
	var out []api.CoordinateDatacenter
	members := a.wan.Members()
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

// distances returns the median round-trip time from this server to each datacenter's servers, by folded name.
func (a *Agent) distances() map[string]time.Duration {
	if a.wan == nil {
		return nil
	}
	own, ok := a.wan.Coordinate()
	if !ok {
		return nil
	}
	return medians((*catalog.Coordinate)(&own), a.coordinatesAbroad())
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
