package state

import (
	"bytes"
	"cmp"
	"net/netip"
	"strings"

	"muster/catalog"
	"muster/catalog/internal/btree"
	"muster/catalog/internal/packed"
)

// Spans select ranges of an index. The methods of tables below look up single rows.

func nodeNamed(name string) btree.Span[nodeRow] {
	return func(n *nodeRow) int { return catalog.CompareFold(n.Key(packed.NodeName), name) }
}

func nodesWithPrefix(prefix string) btree.Span[nodeRow] {
	return func(n *nodeRow) int {
		name := n.Key(packed.NodeName)
		return catalog.CompareFold(name[:min(len(name), len(prefix))], prefix)
	}
}

func nodeWithUUID(id string) btree.Span[nodeRow] {
	return func(n *nodeRow) int { return catalog.CompareFold(n.Key(packed.NodeID), id) }
}

func nodesAt(a netip.Addr) btree.Span[nodeRow] {
	a = canonicalAddr(a)
	return func(n *nodeRow) int { return addressOf(n.Key(packed.NodeAddress)).Compare(a) }
}

func instanceOn(node, id string) btree.Span[instanceRow] {
	return func(i *instanceRow) int {
		keys := i.Read()
		if c := catalog.CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func instancesOn(node string) btree.Span[instanceRow] {
	return func(i *instanceRow) int { return catalog.CompareFold(i.Key(packed.InstanceNode), node) }
}

func instancesOf(service string) btree.Span[instanceRow] {
	return func(i *instanceRow) int { return catalog.CompareFold(i.Key(packed.InstanceName), service) }
}

// instancesOfOn selects the instances of a service on one node.
func instancesOfOn(service, node string) btree.Span[instanceRow] {
	ofService, onNode := instancesOf(service), instancesOn(node)
	return func(i *instanceRow) int { return cmp.Or(ofService(i), onNode(i)) }
}

// instancesPast selects the instances of all services that sort after the given one.
func instancesPast(service string) btree.Span[instanceRow] {
	return func(i *instanceRow) int {
		if catalog.CompareFold(i.Key(packed.InstanceName), service) <= 0 {
			return -1
		}
		return 0
	}
}

func instancesAt(a netip.Addr) btree.Span[instanceRow] {
	a = canonicalAddr(a)
	return func(i *instanceRow) int { return addressOf(i.Key(packed.InstanceAddress)).Compare(a) }
}

func instancesIn(network netip.Prefix) btree.Span[instanceRow] {
	return func(i *instanceRow) int {
		a := addressOf(i.Key(packed.InstanceAddress))
		if network.Contains(a) {
			return 0
		}
		return a.Compare(network.Addr())
	}
}

func checkOn(node, id string) btree.Span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := catalog.CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func checksOn(node string) btree.Span[checkRow] {
	return func(c *checkRow) int { return catalog.CompareFold(c.Key(packed.CheckNode), node) }
}

func checksOf(node, serviceID string) btree.Span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := catalog.CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		keys.SkipText()
		return strings.Compare(keys.Text(), serviceID)
	}
}

func pairAt(key string) btree.Span[catalog.Pair] {
	return func(p *catalog.Pair) int { return strings.Compare(p.Key, key) }
}

func pairsBelow(prefix string) btree.Span[catalog.Pair] {
	return func(p *catalog.Pair) int { return comparePrefix(p.Key, prefix) }
}

func tombstoneAt(key string) btree.Span[tombstone] {
	return func(g *tombstone) int { return strings.Compare(g.Key, key) }
}

func tombstonesBelow(prefix string) btree.Span[tombstone] {
	return func(g *tombstone) int { return comparePrefix(g.Key, prefix) }
}

func versionOf(resource string) btree.Span[version] {
	return func(v *version) int { return strings.Compare(v.Resource, resource) }
}

func dedupWithID(id [16]byte) btree.Span[dedupEntry] {
	return func(m *dedupEntry) int { return bytes.Compare(m.ID[:], id[:]) }
}

func pairsHeldBy(session string) btree.Span[catalog.Pair] {
	return func(p *catalog.Pair) int { return strings.Compare(p.Session, session) }
}

func sessionOf(id string) btree.Span[catalog.Session] {
	return func(s *catalog.Session) int { return strings.Compare(s.ID, id) }
}

func sessionsOn(node string) btree.Span[catalog.Session] {
	return func(s *catalog.Session) int { return catalog.CompareFold(s.Node, node) }
}

func delayOf(key string) btree.Span[catalog.LockDelay] {
	return func(d *catalog.LockDelay) int { return strings.Compare(d.Key, key) }
}

func coordinateOf(node string) btree.Span[catalog.NodeCoordinate] {
	return func(c *catalog.NodeCoordinate) int { return catalog.CompareFold(c.Node, node) }
}

func (t *tables) coordinate(node string) *catalog.NodeCoordinate {
	return t.coordinates.first(byID, coordinateOf(node))
}

func (t *tables) session(id string) *catalog.Session  { return t.sessions.first(byID, sessionOf(id)) }
func (t *tables) delay(key string) *catalog.LockDelay { return t.delays.first(byID, delayOf(key)) }

func transitionOn(node, id string) btree.Span[catalog.HealthTransition] {
	return func(r *catalog.HealthTransition) int {
		return cmp.Or(catalog.CompareFold(r.Node, node), strings.Compare(r.ID, id))
	}
}

func transitionsOf(service string) btree.Span[catalog.HealthTransition] {
	return func(r *catalog.HealthTransition) int { return catalog.CompareFold(r.Service, service) }
}

func brakeOf(service string) btree.Span[catalog.Brake] {
	return func(b *catalog.Brake) int { return catalog.CompareFold(b.Service, service) }
}

func (t *tables) transition(node, id string) *catalog.HealthTransition {
	return t.transitions.first(byID, transitionOn(node, id))
}
func (t *tables) brake(service string) *catalog.Brake { return t.brakes.first(byID, brakeOf(service)) }

func (t *tables) node(name string) *catalog.Node { return t.nodes.first(byID, nodeNamed(name)) }
func (t *tables) instance(node, id string) *catalog.Instance {
	return t.instances.first(byID, instanceOn(node, id))
}
func (t *tables) instanceRow(node, id string) *instanceRow {
	return t.instances.packed.first(byID, instanceOn(node, id))
}
func (t *tables) check(node, id string) *catalog.Check {
	return t.checks.first(byID, checkOn(node, id))
}
func (t *tables) pair(key string) *catalog.Pair   { return t.keys.first(byID, pairAt(key)) }
func (t *tables) tombstone(key string) *tombstone { return t.tombstones.first(byID, tombstoneAt(key)) }
func (t *tables) version(resource string) *version {
	return t.versions.first(byID, versionOf(resource))
}
func (t *tables) dedupEntry(id [16]byte) *dedupEntry { return t.dedup.first(byID, dedupWithID(id)) }
func (t *tables) nodeByUUID(id string) *catalog.Node {
	return t.nodes.first(nodesByUUID, nodeWithUUID(id))
}

// comparePrefix returns 0 for keys that start with prefix.
func comparePrefix(key, prefix string) int {
	return strings.Compare(key[:min(len(key), len(prefix))], prefix)
}

// addressOf parses an address for lookups. The result is invalid for a missing address or a host name.
func addressOf(address string) netip.Addr {
	a, _ := netip.ParseAddr(address) // host names are valid addresses, but are not indexed
	return canonicalAddr(a)
}

// canonicalAddr unmaps IPv4 and drops the zone.
func canonicalAddr(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

func compareAddresses(a, b string) int {
	if a == b {
		return 0
	}
	return addressOf(a).Compare(addressOf(b))
}
