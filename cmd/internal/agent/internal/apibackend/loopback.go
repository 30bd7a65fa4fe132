package apibackend

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"muster/catalog"
	"muster/catalog/source/docker"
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

// privatePort returns the address and port of a container's instance, if callers on other hosts would get it and connect
// to themselves. Otherwise it returns "". It changes no answer, because the label that registers such a port is meant
// for a proxy on the same host.
func privatePort(snap *state.Snapshot, n *catalog.Node, i *catalog.Instance) string {
	if !docker.IsPrivate(n, i) {
		return ""
	}

	isOtherHost := func(other *catalog.Node) bool { return other.Address != n.Address }
	if !slices.ContainsFunc(snap.NodesWithAgent(), isOtherHost) {
		return ""
	}
	return net.JoinHostPort(i.Address, strconv.Itoa(i.Port))
}

// addLoopbackOnly lists the results of [unreachableAt] for the healthy instances of a node, and those of [privatePort].
func addLoopbackOnly(out stats.Values, runner *probes.Runner, snap *state.Snapshot, node string) {
	var all, private []string
	n := snap.Node(node)
	for _, i := range snap.InstancesOn(node) {
		if at := unreachableAt(runner, n, i); at != "" && catalog.Worst(snap.EntryOf(i).Checks).Healthy() {
			all = append(all, at)
		}
		if at := privatePort(snap, n, i); at != "" {
			private = append(private, i.ID+" at "+at)
		}
	}

	if len(private) > 0 {
		out.SetText(stats.PrivatePorts, firstOf(private))
	}
	if len(all) > 0 {
		out.SetText(stats.LoopbackOnly, firstOf(slices.Compact(slices.Sorted(slices.Values(all)))))
	}
}
