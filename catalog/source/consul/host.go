package consul

import (
	"muster/catalog"
	"muster/catalog/state"
)

// Host is a node with its instances and checks. The rows are shared and must not be modified.
type Host struct {
	Node      *catalog.Node
	Instances []*catalog.Instance
	Checks    []*catalog.Check
}

// HostsOf returns all hosts of a snapshot.
func HostsOf(snap *state.Snapshot) []Host {
	nodes, _ := snap.Nodes()
	out := make([]Host, len(nodes))
	for i, n := range nodes {
		out[i] = Host{n, snap.InstancesOn(n.Name), snap.ChecksOn(n.Name)}
	}
	return out
}

// copied reports whether the host is a copy, or i is one. i may be nil.
func (h *Host) copied(i *catalog.Instance) bool {
	return h.Node.Copied() || i != nil && i.Copied()
}

// own reports whether an instance was registered on this side and may be copied. The servers' own service is never
// copied.
func (h *Host) own(i *catalog.Instance) bool {
	return !h.copied(i) && !catalog.EqualFold(i.Name, catalog.ServersService)
}

// endpoint identifies the same instance on both sides.
type endpoint struct {
	service, address string // case-folded
	port             int
}

func (h *Host) endpoint(i *catalog.Instance) endpoint {
	address := i.Address
	if address == "" {
		address = h.Node.Address
	}
	return endpoint{catalog.Fold(i.Name), catalog.Fold(address), i.Port}
}

// ownEndpoints returns the endpoints registered on a side. The value is false if the endpoint is critical.
func ownEndpoints(side []Host) map[endpoint]bool {
	out := map[endpoint]bool{}
	for n := range side {
		h := &side[n]
		for _, i := range h.Instances {
			if h.own(i) {
				out[h.endpoint(i)] = out[h.endpoint(i)] || h.health(i) != catalog.Critical
			}
		}
	}
	return out
}

// health returns the worst status of the checks that affect an instance.
func (h *Host) health(i *catalog.Instance) catalog.Status {
	worst := catalog.Passing
	for _, c := range h.Checks {
		if (c.ServiceID == "" || c.ServiceID == i.ID) && (c.Status == catalog.Critical || worst == catalog.Passing) {
			worst = c.Status
		}
	}
	return worst
}
