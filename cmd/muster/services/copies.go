package services

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"muster/catalog"
	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// Several agents may register the same machine without an agent. Maintenance at one of them then leaves it in DNS.

// copyWarnings names the endpoints of leaving instances that other nodes keep in DNS.
func copyWarnings(service string, leaving, others []*api.ExplainedInstance) []string {
	keepers := map[string][]string{} // nodes, by endpoint
	for _, c := range others {
		// Other agents may reach a host that this one does not.
		if isEligible(c) || isOutOfReach(c) {
			keepers[endpointOf(c)] = append(keepers[endpointOf(c)], c.Node)
		}
	}

	var warnings []string
	for _, c := range leaving {
		endpoint := endpointOf(c)
		nodes := slices.DeleteFunc(keepers[endpoint], func(node string) bool { return catalog.EqualFold(node, c.Node) })
		delete(keepers, endpoint)
		if endpoint == "" || len(nodes) == 0 {
			continue
		}

		slices.Sort(nodes)
		text := fmt.Sprintf("%s stays in DNS through %s. To take out all copies, hold a tag that only they have: "+
			"muster maint -enable -service-name %s -tag TAG", endpoint, firstFew(slices.Compact(nodes)), service)
		warnings = append(warnings, terminal.Printable(text))
	}
	return warnings
}

// endpointOf returns an instance's first address with its port, or "" if it has none that other nodes could share.
func endpointOf(c *api.ExplainedInstance) string {
	switch {
	case len(c.Addresses) == 0, net.ParseIP(c.Addresses[0]).IsLoopback():
		return ""
	case c.Port == 0:
		return c.Addresses[0]
	}
	return net.JoinHostPort(c.Addresses[0], strconv.Itoa(c.Port))
}
