package resolve

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// This file applies Config.PreferReachable.
//
// That this agent cannot reach a host is weak evidence. It has only tried the gossip port, and a new firewall may block
// that port and admit callers. So an instance yields only to reachable rivals: healthy instances of the same priority
// that can take its place in the same answer. That empties no name, and causes no failover.
//
// At least a quarter of the rivals must be in reach. Otherwise such a firewall would send all of a host's requests to its
// own instance. That limit does not apply while the copy is stale. The agent has then lost the servers too, so it is
// probably cut off with a small part of the cluster.

// NodeSet is a set of nodes that never changes. Its type must be comparable.
type NodeSet interface {
	// Has reports whether a node is in the set. Names are case-insensitive.
	Has(node string) bool
}

// cannotReach reports whether a node of the lookup's datacenter is out of reach, and that matters.
func (l *lookup) cannotReach(node string) bool {
	isLocal := l.copy.Datacenter == ""
	return l.cfg.PreferReachable && isLocal && l.view.OutOfReach != nil && l.view.OutOfReach.Has(node)
}

// anyFamily stands for all candidates of a set, where a record type selects those with such an address.
const anyFamily = dns.TypeNone

// rivalry names the candidates that can replace each other.
type rivalry struct {
	datacenter string
	priority   int
	family     uint16
}

// rivalry returns the candidate's rivalry in a family. ok is false if it has no such address, or is not healthy.
func (c *candidate) rivalry(family uint16) (_ rivalry, ok bool) {
	if c.kept || (family != anyFamily && !c.at.of(family).IsValid()) {
		return rivalry{}, false
	}
	return rivalry{datacenter: c.at.datacenter, priority: c.priority(), family: family}, true
}

// rivalCount counts the candidates of a rivalry.
type rivalCount struct{ all, reachable int }

func (n rivalCount) enough(staleCopy bool) bool {
	return n.reachable > 0 && (staleCopy || 4*n.reachable >= n.all)
}

// reachableAddresses returns the candidates for A, AAAA or CNAME records, without those that yield. All of them must
// have that kind of address. It does not modify its argument.
func (l *lookup) reachableAddresses(set []candidate) []candidate {
	return l.reachable(set, anyFamily)
}

// reachableTargets is reachableAddresses for records that name a target, such as SRV. A caller may have only one address
// family, so a target stays if the answer for A or for AAAA needs it.
func (l *lookup) reachableTargets(set []candidate) []candidate {
	return l.reachable(set, anyFamily, dns.TypeA, dns.TypeAAAA)
}

func (l *lookup) reachable(set []candidate, families ...uint16) []candidate {
	if !slices.ContainsFunc(set, func(c candidate) bool { return c.outOfReach }) {
		return set
	}

	counts := countRivals(set, families)
	stale := l.readsStaleCopy()

	isNeeded := func(c *candidate) bool {
		return slices.ContainsFunc(families, func(family uint16) bool {
			r, ok := c.rivalry(family)
			return ok && !counts[r].enough(stale)
		})
	}

	return filterCandidates(set, func(c *candidate) bool {
		if !c.outOfReach || c.kept || holdsExclusiveTag(c.Instance) || isNeeded(c) {
			return true
		}

		c.seen.setVerdict(OutOfReach)
		return false
	})
}

func countRivals(set []candidate, families []uint16) map[rivalry]rivalCount {
	counts := map[rivalry]rivalCount{}
	for i := range set {
		for _, family := range families {
			r, ok := set[i].rivalry(family)
			if !ok {
				continue
			}

			n := counts[r]
			n.all++
			if !set[i].outOfReach {
				n.reachable++
			}
			counts[r] = n
		}
	}
	return counts
}

// holdsExclusiveTag reports whether an instance has a role that no other can fill. A program may look for the primary
// among all addresses of its service.
func holdsExclusiveTag(i *catalog.Instance) bool {
	return slices.ContainsFunc(i.TagRules, func(r catalog.TagRule) bool { return r.Exclusive && i.HasTag(r.Tag) })
}
