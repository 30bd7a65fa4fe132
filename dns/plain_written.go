package dns

import (
	"muster/catalog"
	"muster/catalog/dynamic"
)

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
	} else if fixed, _ := p.zone.static.at(owner.Labels()); len(fixed) > 0 || !writable(owner.Labels()) || p.catalogOwner(read) != "" {
		return
	}
	p.put(unpackDynamic(records, name)...)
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
