package kubernetes

import (
	"net/netip"
	"slices"

	"muster/catalog/source/kubernetes/kubeapi"
)

// peer is what the [lookout] needs to know of a Node.
type peer struct {
	name      string
	addresses      // the internal ones
	down      bool // Kubernetes no longer calls the node ready, and so neither its pods
}

// peerOf returns false if the node has no address to knock at. Loopback and link-local ones would lead to another machine.
func peerOf(n *kubeapi.Node) (peer, bool) {
	p := peer{name: n.Metadata.Name}
	for _, a := range n.Status.Addresses {
		ip, err := netip.ParseAddr(a.Address)
		if err == nil && a.Type == kubeapi.InternalIP && ip.IsGlobalUnicast() {
			p.add(a.Address)
		}
	}

	p.down = slices.ContainsFunc(n.Status.Conditions, func(c kubeapi.NodeCondition) bool {
		return c.Type == kubeapi.NodeReady && c.Status != kubeapi.ConditionTrue
	})
	return p, p.addresses != addresses{}
}
