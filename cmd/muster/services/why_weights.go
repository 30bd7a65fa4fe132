package services

import "muster/catalog/api"

// idleWeightRows says so if the instances in an answer have different weights that change nothing.
//
// Weights decide which addresses a limited answer has. They do not order a complete answer, because glibc, dnsmasq and
// unbound would sort or rotate it again.
func idleWeightRows(n *api.ExplainedName, recordType string) [][]string {
	hasAddresses := recordType == "A" || recordType == "AAAA"
	isLimited := n.Of > 0
	if !hasAddresses || isLimited {
		return nil
	}

	weights := map[int]bool{}
	addresses := map[string]bool{}
	for _, c := range n.Considered {
		if c.In && c.Weight != nil && len(c.Addresses) > 0 {
			weights[*c.Weight] = true
			addresses[c.Addresses[0]] = true
		}
	}
	if len(weights) < 2 || len(addresses) < 2 {
		return nil
	}

	return [][]string{{"Weights:", "no effect, because this answer has all addresses. " +
		"Set dns.address_limit to 1 in the service's definition, or look up SRV records"}}
}
