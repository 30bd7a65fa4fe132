package resolve

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/update"
)

// minDiffLimit is the number of instances that Diff always compares, however small the catalog is.
const minDiffLimit = 2000

// Diff returns the records that were removed and added between two snapshots. parts says what may have changed. ok is
// false if a full transfer would be cheaper.
func (z *ExportedZone) Diff(from, to *state.Snapshot, parts state.ZoneDelta) (gone, added []dns.RR, ok bool) {
	c := newChangeSet(from, to, parts)
	if c.instances(to)+c.instances(from) > max(minDiffLimit, to.Counts().Instances/2) {
		return nil, nil, false
	}
	before, after := recordSet{}, recordSet{}
	old := z.writer(from, before.add)
	now := z.writer(to, after.add)
	c.emit(old)
	c.emit(now)
	old.writeSharedTargets(now)
	now.writeSharedTargets(old)
	for key := range after {
		if _, both := before[key]; both {
			delete(before, key)
			delete(after, key)
		}
	}
	return before.sorted(), after.sorted(), true
}

// recordSet is a set of records in wire format.
type recordSet map[string]struct{}

func (r recordSet) add(rr dns.RR) bool {
	var buf [1024]byte
	msg := buf[:]
	if n := dns.Len(rr); n > len(msg) {
		msg = make([]byte, n+1)
	}
	if end, err := dns.PackRR(rr, msg, 0, nil, false); err == nil { // a full transfer skips such records too
		r[string(msg[:end])] = struct{}{}
	}
	return true
}

func (r recordSet) sorted() []dns.RR {
	out := make([]dns.RR, 0, len(r))
	for _, msg := range slices.Sorted(maps.Keys(r)) {
		rr, _, err := dns.UnpackRR([]byte(msg), 0)
		if err != nil {
			panic("dns: a packed record does not unpack: " + err.Error())
		}
		out = append(out, rr)
	}
	return out
}

// changeSet holds what may differ between two versions of a zone.
type changeSet struct {
	services, nodes map[string]struct{}
	addresses       map[netip.Addr]struct{}
	records         map[dynamic.Name]struct{} // owners of dynamic records
}

// newChangeSet finds the names and addresses that the changed rows produce in either snapshot.
func newChangeSet(from, to *state.Snapshot, parts state.ZoneDelta) *changeSet {
	c := &changeSet{map[string]struct{}{}, map[string]struct{}{}, map[netip.Addr]struct{}{}, map[dynamic.Name]struct{}{}}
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
			for _, i := range snap.InstancesOf(s) { // a guard can change all its instances at once
				if i.Guard != nil {
					ownAddressesOf(i, address)
				}
			}
		}
	}
	return c
}

// instances counts the instances of the changed services.
func (c *changeSet) instances(s *state.Snapshot) int {
	n := 0
	for name := range c.services {
		n += len(s.InstancesOf(name))
	}
	return n
}

// emit writes one snapshot's records for everything in the set.
func (c *changeSet) emit(p *zoneWriter) {
	p.writeApex()
	p.writeDynamic(c.affectsDynamic)
	if p.zone.reverse {
		for a := range c.addresses {
			if p.in.Contains(a) {
				p.writePTR(a)
			}
		}
		return
	}
	for name := range c.services {
		p.writeService(name)
	}
	for name := range c.nodes {
		if n := p.snap.snap.Node(name); n != nil {
			p.writeNode(n)
		}
	}
}

// writeSharedTargets emits the HEX.addr names that only the other snapshot has emitted, if an unchanged service still
// uses them.
func (p *zoneWriter) writeSharedTargets(other *zoneWriter) {
	for _, name := range slices.Collect(maps.Keys(other.emitted)) {
		if _, known := p.emitted[name]; !known {
			p.writeTargetIfUsed(name)
		}
	}
}

// writeTargetIfUsed emits a HEX.addr name if it is the target of any answered instance.
func (p *zoneWriter) writeTargetIfUsed(name string) {
	a, _, ok := parseTarget(splitName(name)[0].text)
	if !ok {
		return
	}
	s := p.snap.snap
	at := s.InstancesAt(a)
	for _, n := range s.NodesAt(a) { // used if the node's name is invalid in DNS, or its instances add an address of the other family
		at = append(at, s.InstancesOn(n.Name)...)
	}
	for _, e := range s.EntriesOf(at) {
		i := e.Instance
		c := candidate{Entry: &e, at: instanceAddresses(&e, p.name)}
		if !catalog.EqualFold(p.target(c.Node, c.at), name) {
			continue
		}
		if is := health.Of(i, e.Checks, nil); is.Status != catalog.Passing || is.Agent != "" { // it may be answered, depending on the other instances
			entries := s.Entries(i.Name)
			if !slices.ContainsFunc(p.withLateCandidates(entries), func(c candidate) bool {
				return c.Instance.Node == i.Node && c.Instance.ID == i.ID // each read returns a new copy of a row
			}) {
				continue
			}
		}
		p.writeTarget(c)
		return
	}
}

// writeDynamic emits the dynamic records at the wanted names, or at all names if wanted is nil.
func (p *zoneWriter) writeDynamic(want func(dynamic.Name, request) bool) {
	if p.snap.snap.RecordsIndex() == 0 {
		return
	}
	all, _ := p.snap.snap.Records("")
	for len(all) > 0 && !p.done {
		n := 1
		for n < len(all) && all[n].Owner == all[0].Owner {
			n++
		}
		at := all[:n]
		all = all[n:]
		owner := at[0].Owner
		if owner.Absolute() != p.zone.reverse {
			continue
		}
		var read request
		if !owner.Absolute() {
			read = parseName(owner.Labels())
		}
		if want == nil || want(owner, read) {
			p.writeDynamicAt(at, read)
		}
	}
}

// writeDynamicAt emits the dynamic records of one name, unless static records or the catalog hide them.
func (p *zoneWriter) writeDynamicAt(records []*dynamic.Record, read request) {
	owner := records[0].Owner
	name := owner.String()
	switch {
	case name == "@":
		name = p.origin
	case !owner.Absolute():
		name += "." + p.origin
	}
	if p.zoneOf(splitName(name)) != p.zone {
		return
	}
	if owner.Absolute() {
		if a, whole := owner.Address(); whole && hasAddress(p.snap, a) {
			return
		}
	} else if fixed, _ := p.zone.static.at(owner.Labels()); len(fixed) > 0 || !p.cfg.writable(owner.Labels(), read) || p.catalogOwner(read) != "" {
		return
	}
	if !validName(name) { // it was written for a shorter domain
		p.omit(Omission{Name: name})
		return
	}
	var valid []dns.RR
	for _, r := range records {
		if rr, err := update.RR(r, name); err == nil && (r.Type != dns.TypeDS || name != p.origin) {
			valid = append(valid, rr)
		} else {
			p.omit(Omission{Name: name, Type: r.Type})
		}
	}
	p.put(valid...)
}

// affectsDynamic reports whether the changes may show or hide dynamic records at a name.
func (c *changeSet) affectsDynamic(n dynamic.Name, read request) bool {
	if _, changed := c.records[n]; changed {
		return true
	}
	if a, whole := n.Address(); whole {
		_, changed := c.addresses[a]
		return changed
	}
	_, service := c.services[catalog.Fold(read.service)]
	_, node := c.nodes[catalog.Fold(read.node)]
	return service || node
}
