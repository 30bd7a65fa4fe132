package dns

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

// mostCompared is how many instances of changed services are compared in any case, however few others there are.
const mostCompared = 2000

// Difference returns the records that a later version of the catalog no longer has and those that it has more, given what may have
// changed. It is not ok if that is so much that a whole copy costs less.
func (z *PlainZone) Difference(from, to *state.Snapshot, parts state.ZoneDelta) (gone, added []dns.RR, ok bool) {
	c := newChanged(from, to, parts)
	if c.instances(to)+c.instances(from) > max(mostCompared, to.Counts().Instances/2) {
		return nil, nil, false
	}
	before, after := records{}, records{}
	old := z.plainer(from, before.add)
	now := z.plainer(to, after.add)
	c.emit(old)
	c.emit(now)
	old.emitAddresses(now)
	now.emitAddresses(old)
	for key := range after {
		if _, both := before[key]; both {
			delete(before, key)
			delete(after, key)
		}
	}
	return before.sorted(), after.sorted(), true
}

// records are those of a zone in wire form, for comparison.
type records map[string]struct{}

func (r records) add(rr dns.RR) bool {
	var room [1024]byte
	wire := room[:]
	if n := dns.Len(rr); n > len(wire) {
		wire = make([]byte, n+1)
	}
	if end, err := dns.PackRR(rr, wire, 0, nil, false); err == nil { // a transfer leaves out what does not pack, too
		r[string(wire[:end])] = struct{}{}
	}
	return true
}

func (r records) sorted() []dns.RR {
	out := make([]dns.RR, 0, len(r))
	for _, wire := range slices.Sorted(maps.Keys(r)) {
		rr, _, err := dns.UnpackRR([]byte(wire), 0)
		if err != nil {
			panic("dns: a packed record does not unpack: " + err.Error())
		}
		out = append(out, rr)
	}
	return out
}

// changed is what may differ between two versions of a zone.
type changed struct {
	services, nodes map[string]struct{}
	addresses       map[netip.Addr]struct{}
	records         map[dynamic.Name]struct{} // of updates
}

// newChanged looks up what the rows that changed make records of, before and after.
func newChanged(from, to *state.Snapshot, parts state.ZoneDelta) *changed {
	c := &changed{map[string]struct{}{}, map[string]struct{}{}, map[netip.Addr]struct{}{}, map[dynamic.Name]struct{}{}}
	for _, n := range parts.Records {
		c.records[n] = struct{}{}
	}
	address := func(a netip.Addr) { c.addresses[a] = struct{}{} }
	for _, s := range parts.Services {
		c.services[catalog.Fold(s)] = struct{}{}
	}
	for _, snap := range []*state.Snapshot{from, to} {
		for _, name := range parts.Nodes {
			c.nodes[catalog.Fold(name)] = struct{}{}
			if n := snap.Node(name); n != nil {
				addressesOf(n, address)
			}
		}
		for _, at := range parts.Instances {
			if i := snap.Instance(at.Node, at.ServiceID); i != nil {
				c.services[catalog.Fold(i.Name)] = struct{}{}
				ownAddressesOf(i, address)
			}
		}
		for s := range maps.Clone(c.services) {
			for _, i := range snap.InstancesOf(s) { // guards change them together
				if i.Guard != nil {
					ownAddressesOf(i, address)
				}
			}
		}
	}
	return c
}

// instances counts those of the services that are compared.
func (c *changed) instances(s *state.Snapshot) int {
	n := 0
	for name := range c.services {
		n += len(s.InstancesOf(name))
	}
	return n
}

// emit has one version emit its records of all that changed.
func (c *changed) emit(p *plainer) {
	p.ofApex()
	p.ofWritten(c.writes)
	if p.zone.reverse {
		for a := range c.addresses {
			if p.in.Contains(a) {
				p.ofPointer(a)
			}
		}
		return
	}
	for name := range c.services {
		p.ofService(name)
	}
	for name := range c.nodes {
		if n := p.snap.snap.Node(name); n != nil {
			p.ofNode(n)
		}
	}
}

// emitAddresses emits the HEX.addr names that only the other version has so far, where instances of further services have them.
func (p *plainer) emitAddresses(other *plainer) {
	for _, name := range slices.Collect(maps.Keys(other.addressed)) {
		if _, known := p.addressed[name]; !known {
			p.addressElsewhere(name)
		}
	}
}

// addressElsewhere emits a HEX.addr name if an instance of any service is answered with it.
func (p *plainer) addressElsewhere(name string) {
	a, _, ok := parseTarget(splitName(name)[0].text)
	if !ok {
		return
	}
	s := p.snap.snap
	at := s.InstancesAt(a)
	for _, n := range s.NodesAt(a) { // whose name DNS does not carry, or whose instances add an address of the other family
		at = append(at, s.InstancesOn(n.Name)...)
	}
	for _, i := range at {
		e := s.EntryOf(i)
		c := candidate{Entry: &e, at: instanceAddresses(&e, p.name)}
		if !catalog.EqualFold(p.target(c.Node, c.at), name) {
			continue
		}
		if e.Status() != catalog.Passing || e.Outdated() { // then it depends on the others of its service
			entries := s.Entries(i.Name)
			if !slices.ContainsFunc(p.candidates(entries, p.tagWish(entries, ""), new(Tally)), func(c candidate) bool {
				return c.Instance.Node == i.Node && c.Instance.ID == i.ID // each reader gets its own copy of a row
			}) {
				continue
			}
		}
		p.ofTarget(c)
		return
	}
}
