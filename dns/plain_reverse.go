package dns

import (
	"net/netip"

	"muster/catalog"
)

// writeReverse emits the PTR records of a reverse zone.
func (p *zoneWriter) writeReverse() {
	seen := map[netip.Addr]struct{}{}
	once := func(a netip.Addr) {
		if _, known := seen[a]; !known && p.in.Contains(a) {
			seen[a] = struct{}{}
			p.writePTR(a)
		}
	}
	nodes, _ := p.snap.snap.Nodes()
	for _, n := range nodes {
		addressesOf(n, once)
	}
	for i := range p.snap.snap.Instances {
		if p.done {
			return
		}
		ownAddressesOf(i, once)
	}
}

// writePTR emits the PTR records of an address.
func (p *zoneWriter) writePTR(a netip.Addr) {
	*p.snap.Dependencies = Dependencies{}
	p.name = reverseOrigin(hostPrefix(a))
	p.put(p.pointers(a, new(Tally))...)
}

func addressesOf(n *catalog.Node, yield func(netip.Addr)) {
	for _, a := range nodeAddresses(n).all() {
		yield(a)
	}
}

// ownAddressesOf yields the addresses that an instance was registered with.
func ownAddressesOf(i *catalog.Instance, yield func(netip.Addr)) {
	for _, a := range addressesFrom(i.Address, i.TaggedAddresses[lanIPv4].Address, i.TaggedAddresses[lanIPv6].Address).all() {
		yield(a)
	}
}
