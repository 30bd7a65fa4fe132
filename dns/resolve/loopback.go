package resolve

// This file keeps an instance at 127.0.0.1 out of the answers of other hosts. A caller there would connect to itself,
// and glibc tries such an address first every time.

import (
	"net/netip"
	"slices"

	"muster/catalog"
)

// isOthersLoopback reports whether a candidate has only loopback addresses, and runs on another host than this agent.
// A node that is itself on loopback shares its machine with the agents that know it.
func (l *lookup) isOthersLoopback(c *candidate) bool {
	if !c.at.primary.IsLoopback() || l.withLoopback {
		return false
	}

	isReal := func(a netip.Addr) bool { return !a.IsLoopback() }
	if slices.ContainsFunc(c.at.all(), isReal) || parseIP(c.Node.Address).IsLoopback() {
		return false
	}

	isOwn := l.copy.Datacenter == "" && catalog.EqualFold(c.Node.Name, l.cfg.Node)
	return !isOwn
}

// withoutOthersLoopback returns the candidates without those on the loopback of other hosts. It does not modify its
// argument.
//
// They all stay if no other healthy candidate has an address. Such a name is usually that of a sidecar which every host
// runs, so 127.0.0.1 is right for the callers behind a central resolver.
func withoutOthersLoopback(live []candidate) []candidate {
	rest := filterCandidates(live, func(c *candidate) bool { return !c.othersLoopback })
	canReplace := func(c candidate) bool { return !c.kept && !c.at.none() }
	if len(rest) == len(live) || !slices.ContainsFunc(rest, canReplace) {
		return live
	}

	for _, c := range live {
		if c.othersLoopback {
			c.seen.setVerdict(OthersLoopback)
		}
	}
	return rest
}
