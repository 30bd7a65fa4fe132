package apibackend

import (
	"cmp"
	"net/netip"
	"slices"

	"muster/catalog"
	"muster/catalog/state"
	"muster/catalog/stats"
	"muster/probes"
)

// unreachableAt returns the address and port that DNS gives out for an instance of this host, if its program listens only
// on loopback. Otherwise it returns "". That is a hint and changes no answer: a firewall may forward the port.
func unreachableAt(runner *probes.Runner, n *catalog.Node, i *catalog.Instance) string {
	ip, err := netip.ParseAddr(cmp.Or(i.Address, n.Address))
	if at := netip.AddrPortFrom(ip.Unmap(), uint16(i.Port)); err == nil && runner.OnlyOnLoopback(at) {
		return at.String()
	}
	return ""
}

// addLoopbackOnly lists the results of [unreachableAt] for the healthy instances of a node.
func addLoopbackOnly(out stats.Values, runner *probes.Runner, snap *state.Snapshot, node string) {
	var all []string
	n := snap.Node(node)
	for _, i := range snap.InstancesOn(node) {
		if at := unreachableAt(runner, n, i); at != "" && catalog.Worst(snap.EntryOf(i).Checks).Healthy() {
			all = append(all, at)
		}
	}
	if len(all) > 0 {
		out.SetText(stats.LoopbackOnly, firstOf(slices.Compact(slices.Sorted(slices.Values(all)))))
	}
}
