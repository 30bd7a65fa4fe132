package services

import (
	"slices"

	"muster/catalog/api"
)

// weightRows says what the weights of the instances do to an answer with addresses, if they differ.
func weightRows(n *api.ExplainedName, recordType string) [][]string {
	hasAddresses := recordType == "A" || recordType == "AAAA"
	isLimited := n.Of > 0
	if !hasAddresses || isLimited {
		return nil
	}

	if slices.ContainsFunc(n.Considered, isLight) {
		return [][]string{{"Weights:", "an address with at most a fifth of the highest weight is in only some answers. " +
			"The others are in all"}}
	}
	return idleWeightRows(n)
}

func isLight(c api.ExplainedInstance) bool { return c.Light != nil }

// idleWeightRows says so if the instances in a complete answer have different weights, which then change nothing.
//
// Weights do not order an answer, because glibc, dnsmasq and unbound would sort or rotate it again.
func idleWeightRows(n *api.ExplainedName) [][]string {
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
