package consul

import (
	"muster/catalog"
	"muster/catalog/state"
)

// Host is a node with all that is on it. Its rows are shared and must not be modified.
type Host struct {
	Node      *catalog.Node
	Instances []*catalog.Instance
	Checks    []*catalog.Check
}

// HostsOf returns all that a snapshot has.
func HostsOf(snap *state.Snapshot) []Host {
	nodes, _ := snap.Nodes()
	out := make([]Host, len(nodes))
	for i, n := range nodes {
		out[i] = Host{n, snap.InstancesOn(n.Name), snap.ChecksOn(n.Name)}
	}
	return out
}

// copied reports whether a host, or an instance on it, is itself a copy.
func (h *Host) copied(i *catalog.Instance) bool {
	return h.Node.Copied() || i != nil && i.Copied()
}

// own reports whether an instance was registered on its side, and is no part of the machinery there: each
// side's servers are its own affair.
func (h *Host) own(i *catalog.Instance) bool {
	return !h.copied(i) && !catalog.EqualFold(i.Name, catalog.ServersService)
}

// endpoint is what makes instances of two sides the same one.
type endpoint struct {
	service, address string // folded
	port             int
}

func (h *Host) endpoint(i *catalog.Instance) endpoint {
	address := i.Address
	if address == "" {
		address = h.Node.Address
	}
	return endpoint{catalog.Fold(i.Name), catalog.Fold(address), i.Port}
}

// ownEndpoints returns what a side has registered itself, and whether it is in use: not critical.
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

// health is the worst status that a check gives an instance.
func (h *Host) health(i *catalog.Instance) catalog.Status {
	worst := catalog.Passing
	for _, c := range h.Checks {
		if (c.ServiceID == "" || c.ServiceID == i.ID) && (c.Status == catalog.Critical || worst == catalog.Passing) {
			worst = c.Status
		}
	}
	return worst
}
