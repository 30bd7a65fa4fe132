package consul

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
)

// Difference is something that clients see differently on the two sides. A side that lacks it has "-".
type Difference struct{ What, Consul, Muster string }

// CompareServices returns the differences in services, wherever they were registered.
func CompareServices(consul, muster []Host) []Difference {
	return Compare("service ", describeEndpoints(consul), describeEndpoints(muster))
}

// describeEndpoints returns the health and tags of each endpoint.
func describeEndpoints(side []Host) map[string]string {
	out := map[string]string{}
	for n := range side {
		h := &side[n]
		for _, i := range h.Instances {
			if catalog.EqualFold(i.Name, catalog.ServersService) {
				continue
			}
			e := h.endpoint(i)
			tags := slices.Sorted(slices.Values(i.Tags))
			at := fmt.Sprintf("%s %s:%d", e.service, e.address, e.port)
			out[at] = joinedOnce(out[at], strings.TrimSpace(string(h.health(i))+" "+strings.Join(tags, ",")))
		}
	}
	return out
}

func joinedOnce(have, more string) string {
	if have == "" || have == more {
		return more
	}
	return have + " and " + more
}

// Compare returns the entries whose values differ, sorted by name.
func Compare(what string, consul, muster map[string]string) []Difference {
	var out []Difference
	names := maps.Clone(consul)
	maps.Copy(names, muster)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if c, m := consul[name], muster[name]; c != m {
			out = append(out, Difference{what + name, cmp.Or(c, "-"), cmp.Or(m, "-")})
		}
	}
	return out
}

// Names returns the DNS names, without the domain, of all services and of Consul's nodes. It omits muster's nodes,
// which have other names in Consul.
func Names(consul, muster []Host) []string {
	names := map[string]bool{}
	for _, h := range consul {
		if !h.copied(nil) && catalog.ValidNodeName(h.Node.Name) == nil {
			names[h.Node.Name+".node."] = true
		}
	}
	for _, h := range slices.Concat(consul, muster) {
		for _, i := range h.Instances {
			if !catalog.EqualFold(i.Name, catalog.ServersService) && catalog.ValidServiceName(i.Name) == nil {
				names[catalog.Fold(i.Name)+".service."] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
