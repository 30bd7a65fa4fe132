package catalog

import (
	"bytes"
	"cmp"
	"net/netip"
	"strings"
)

// Spans select ranges of an index. The methods of tables below look up single rows.

func nodeNamed(name string) span[nodeRow] {
	return func(n *nodeRow) int { return compareFold(n.Key(nodeName), name) }
}

func nodeWithUUID(id string) span[nodeRow] {
	return func(n *nodeRow) int { return compareFold(n.Key(nodeID), id) }
}

func nodesAt(a netip.Addr) span[nodeRow] {
	a = bare(a)
	return func(n *nodeRow) int { return addressOf(n.Key(nodeAddress)).Compare(a) }
}

func instanceOn(node, id string) span[instanceRow] {
	return func(i *instanceRow) int {
		keys := i.Read()
		if c := compareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func instancesOn(node string) span[instanceRow] {
	return func(i *instanceRow) int { return compareFold(i.Key(instanceNode), node) }
}

func instancesOf(service string) span[instanceRow] {
	return func(i *instanceRow) int { return compareFold(i.Key(instanceName), service) }
}

// instancesPast selects the instances of all services that sort after the given one.
func instancesPast(service string) span[instanceRow] {
	return func(i *instanceRow) int {
		if compareFold(i.Key(instanceName), service) <= 0 {
			return -1
		}
		return 0
	}
}

func instancesAt(a netip.Addr) span[instanceRow] {
	a = bare(a)
	return func(i *instanceRow) int { return addressOf(i.Key(instanceAddress)).Compare(a) }
}

func checkOn(node, id string) span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := compareFold(keys.Text(), node); c != 0 {
			return c
		}
		return strings.Compare(keys.Text(), id)
	}
}

func checksOn(node string) span[checkRow] {
	return func(c *checkRow) int { return compareFold(c.Key(checkNode), node) }
}

func checksOf(node, serviceID string) span[checkRow] {
	return func(c *checkRow) int {
		keys := c.Read()
		if c := compareFold(keys.Text(), node); c != 0 {
			return c
		}
		keys.SkipText()
		return strings.Compare(keys.Text(), serviceID)
	}
}

func pairAt(key string) span[Pair] {
	return func(p *Pair) int { return strings.Compare(p.Key, key) }
}

func pairsBelow(prefix string) span[Pair] {
	return func(p *Pair) int { return comparePrefix(p.Key, prefix) }
}

func graveAt(key string) span[grave] {
	return func(g *grave) int { return strings.Compare(g.Key, key) }
}

func gravesBelow(prefix string) span[grave] {
	return func(g *grave) int { return comparePrefix(g.Key, prefix) }
}

func versionOf(resource string) span[version] {
	return func(v *version) int { return strings.Compare(v.Resource, resource) }
}

func memoryOf(id [16]byte) span[memory] {
	return func(m *memory) int { return bytes.Compare(m.ID[:], id[:]) }
}

func pairsHeldBy(session string) span[Pair] {
	return func(p *Pair) int { return strings.Compare(p.Session, session) }
}

func sessionOf(id string) span[Session] {
	return func(s *Session) int { return strings.Compare(s.ID, id) }
}

func sessionsOn(node string) span[Session] {
	return func(s *Session) int { return compareFold(s.Node, node) }
}

func delayOf(key string) span[Delay] {
	return func(d *Delay) int { return strings.Compare(d.Key, key) }
}

func coordinateOf(node string) span[NodeCoordinate] {
	return func(c *NodeCoordinate) int { return compareFold(c.Node, node) }
}

func (t *tables) coordinate(node string) *NodeCoordinate {
	return t.coordinates.first(byID, coordinateOf(node))
}

func (t *tables) session(id string) *Session { return t.sessions.first(byID, sessionOf(id)) }
func (t *tables) delay(key string) *Delay    { return t.delays.first(byID, delayOf(key)) }

func turnOn(node, id string) span[Turn] {
	return func(r *Turn) int { return cmp.Or(compareFold(r.Node, node), strings.Compare(r.ID, id)) }
}

func turnsOf(service string) span[Turn] {
	return func(r *Turn) int { return compareFold(r.Service, service) }
}

func brakeOf(service string) span[Brake] {
	return func(b *Brake) int { return compareFold(b.Service, service) }
}

func (t *tables) turn(node, id string) *Turn  { return t.turns.first(byID, turnOn(node, id)) }
func (t *tables) brake(service string) *Brake { return t.brakes.first(byID, brakeOf(service)) }

func (t *tables) node(name string) *Node { return t.nodes.first(byID, nodeNamed(name)) }
func (t *tables) instance(node, id string) *Instance {
	return t.instances.first(byID, instanceOn(node, id))
}
func (t *tables) check(node, id string) *Check { return t.checks.first(byID, checkOn(node, id)) }
func (t *tables) pair(key string) *Pair        { return t.keys.first(byID, pairAt(key)) }
func (t *tables) grave(key string) *grave      { return t.graves.first(byID, graveAt(key)) }
func (t *tables) version(resource string) *version {
	return t.versions.first(byID, versionOf(resource))
}
func (t *tables) memory(id [16]byte) *memory { return t.memories.first(byID, memoryOf(id)) }
func (t *tables) nodeByUUID(id string) *Node { return t.nodes.first(nodesByUUID, nodeWithUUID(id)) }

// comparePrefix returns 0 for keys that start with prefix.
func comparePrefix(key, prefix string) int {
	return strings.Compare(key[:min(len(key), len(prefix))], prefix)
}

// addressOf parses an address for lookups. The result is invalid for a missing address or a host name.
func addressOf(address string) netip.Addr {
	a, _ := netip.ParseAddr(address) // host names are valid addresses, but are not indexed
	return bare(a)
}

// canonicalAddr unmaps IPv4 and drops the zone.
func bare(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

func compareAddresses(a, b string) int {
	if a == b {
		return 0
	}
	return addressOf(a).Compare(addressOf(b))
}
