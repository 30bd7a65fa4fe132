package catalog

import (
	"bytes"
	"cmp"
	"net/netip"
	"strings"
)

// Spans select ranges of an index. The methods of tables below look up single rows.

func nodeNamed(name string) Span[nodeRow] {
	return func(n *nodeRow) int { return CompareFold(n.Key(nodeName), name) }
}

func nodeWithUUID(id string) Span[nodeRow] {
	return func(n *nodeRow) int { return CompareFold(n.Key(nodeID), id) }
}

func nodesAt(a netip.Addr) Span[nodeRow] {
	a = canonicalAddr(a)
	return func(n *nodeRow) int { return addressOf(n.Key(nodeAddress)).Compare(a) }
}

func instanceOn(node, id string) Span[instanceRow] {
	return func(i *instanceRow) int {
		keys := i.Read()
		if c := CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func instancesOn(node string) Span[instanceRow] {
	return func(i *instanceRow) int { return CompareFold(i.Key(instanceNode), node) }
}

func instancesOf(service string) Span[instanceRow] {
	return func(i *instanceRow) int { return CompareFold(i.Key(instanceName), service) }
}

// instancesPast selects the instances of all services that sort after the given one.
func instancesPast(service string) Span[instanceRow] {
	return func(i *instanceRow) int {
		if CompareFold(i.Key(instanceName), service) <= 0 {
			return -1
		}
		return 0
	}
}

func instancesAt(a netip.Addr) Span[instanceRow] {
	a = canonicalAddr(a)
	return func(i *instanceRow) int { return addressOf(i.Key(instanceAddress)).Compare(a) }
}

func checkOn(node, id string) Span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func checksOn(node string) Span[checkRow] {
	return func(c *checkRow) int { return CompareFold(c.Key(checkNode), node) }
}

func checksOf(node, serviceID string) Span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := CompareFold(keys.Text(), node); c != 0 {
			return c
		}
		keys.SkipText()
		return strings.Compare(keys.Text(), serviceID)
	}
}

func pairAt(key string) Span[Pair] {
	return func(p *Pair) int { return strings.Compare(p.Key, key) }
}

func pairsBelow(prefix string) Span[Pair] {
	return func(p *Pair) int { return comparePrefix(p.Key, prefix) }
}

func tombstoneAt(key string) Span[tombstone] {
	return func(g *tombstone) int { return strings.Compare(g.Key, key) }
}

func tombstonesBelow(prefix string) Span[tombstone] {
	return func(g *tombstone) int { return comparePrefix(g.Key, prefix) }
}

func versionOf(resource string) Span[version] {
	return func(v *version) int { return strings.Compare(v.Resource, resource) }
}

func dedupWithID(id [16]byte) Span[dedupEntry] {
	return func(m *dedupEntry) int { return bytes.Compare(m.ID[:], id[:]) }
}

func pairsHeldBy(session string) Span[Pair] {
	return func(p *Pair) int { return strings.Compare(p.Session, session) }
}

func sessionOf(id string) Span[Session] {
	return func(s *Session) int { return strings.Compare(s.ID, id) }
}

func sessionsOn(node string) Span[Session] {
	return func(s *Session) int { return CompareFold(s.Node, node) }
}

func delayOf(key string) Span[LockDelay] {
	return func(d *LockDelay) int { return strings.Compare(d.Key, key) }
}

func coordinateOf(node string) Span[NodeCoordinate] {
	return func(c *NodeCoordinate) int { return CompareFold(c.Node, node) }
}

func (t *tables) coordinate(node string) *NodeCoordinate {
	return t.coordinates.first(byID, coordinateOf(node))
}

func (t *tables) session(id string) *Session  { return t.sessions.first(byID, sessionOf(id)) }
func (t *tables) delay(key string) *LockDelay { return t.delays.first(byID, delayOf(key)) }

func transitionOn(node, id string) Span[HealthTransition] {
	return func(r *HealthTransition) int { return cmp.Or(CompareFold(r.Node, node), strings.Compare(r.ID, id)) }
}

func transitionsOf(service string) Span[HealthTransition] {
	return func(r *HealthTransition) int { return CompareFold(r.Service, service) }
}

func brakeOf(service string) Span[Brake] {
	return func(b *Brake) int { return CompareFold(b.Service, service) }
}

func (t *tables) transition(node, id string) *HealthTransition {
	return t.transitions.first(byID, transitionOn(node, id))
}
func (t *tables) brake(service string) *Brake { return t.brakes.first(byID, brakeOf(service)) }

func (t *tables) node(name string) *Node { return t.nodes.first(byID, nodeNamed(name)) }
func (t *tables) instance(node, id string) *Instance {
	return t.instances.first(byID, instanceOn(node, id))
}
func (t *tables) check(node, id string) *Check    { return t.checks.first(byID, checkOn(node, id)) }
func (t *tables) pair(key string) *Pair           { return t.keys.first(byID, pairAt(key)) }
func (t *tables) tombstone(key string) *tombstone { return t.tombstones.first(byID, tombstoneAt(key)) }
func (t *tables) version(resource string) *version {
	return t.versions.first(byID, versionOf(resource))
}
func (t *tables) dedupEntry(id [16]byte) *dedupEntry { return t.dedup.first(byID, dedupWithID(id)) }
func (t *tables) nodeByUUID(id string) *Node         { return t.nodes.first(nodesByUUID, nodeWithUUID(id)) }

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
