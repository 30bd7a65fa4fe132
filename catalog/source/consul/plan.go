package consul

import (
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

// Change is one write to the destination. Exactly one field is set.
type Change struct {
	Register *command.Register
	Remove   *Removal
}

// Removal removes an instance or a check. If both IDs are empty, it removes the node and all its rows.
type Removal struct {
	Node, ServiceID, CheckID string
	Index                    uint64 // expected ModifyIndex of the row
	lost                     int    // removed instances whose endpoint then exists nowhere
}

// node returns the name of the node that a change affects.
func (c *Change) node() string {
	if c.Remove != nil {
		return c.Remove.Node
	}
	return c.Register.Node.Name
}

// Plan returns the changes that give the destination a copy of everything registered on the source side. An
// endpoint that is registered on both sides is copied only while the copy knows better. Failures come first and removals
// last. copies counts the existing copies, and lost those that would be removed without a replacement.
func (d *Direction) Plan(from, to []Host) (changes []Change, lost, copies int) {
	there := byName(to)
	taken := d.ownEndpoints(to)
	offered := make(map[endpoint]bool, len(taken))
	for e := range taken {
		offered[e] = true
	}
	// A new registration may be critical until its first check. A healthy copy stays until then, or the service would
	// briefly disappear. If the registration fails later, the copy returns only if nobody reports to it.
	spare := map[endpoint]bool{}
	for n := range to {
		for _, i := range to[n].Instances {
			if e := to[n].endpoint(i); taken[e] == failing && d.mine(to[n].Node) {
				spare[e] = true
			}
		}
	}
	var p plan
	wanted := make(map[string]bool, len(from))
	for n := range from {
		h := &from[n]
		if h.owner() == TheOther {
			continue
		}
		name, id := d.place(h.Node, there)
		if want := d.copyOf(h, name, id, taken, spare); len(want.Instances) > 0 || !d.AlwaysRename && name == h.Node.Name {
			wanted[catalog.Fold(name)] = true
			for _, i := range want.Instances {
				offered[want.endpoint(i)] = true
			}
			p.compare(d, want, there[catalog.Fold(name)])
		}
	}
	for n := range to {
		is := &to[n]
		if !d.mine(is.Node) {
			p.clear(d, is)
			continue
		}
		copies += len(is.Instances)
		if !wanted[catalog.Fold(is.Node.Name)] {
			p.removed = append(p.removed, Change{Remove: &Removal{Node: is.Node.Name, Index: is.Node.ModifyIndex}})
		}
	}
	lost = p.countLost(there, offered)
	return slices.Concat(p.worse, p.changed, p.removed), lost, copies
}

// clear removes copies from a muster node that someone else has since registered.
func (p *plan) clear(d *Direction, is *Host) {
	if d.AlwaysRename {
		return
	}
	for _, i := range is.Instances {
		if d.Mine(i.Meta) {
			p.removed = append(p.removed, Change{Remove: &Removal{Node: is.Node.Name, ServiceID: i.ID, Index: i.ModifyIndex}})
		}
	}
	for _, c := range is.Checks {
		if c.ID == catalog.SerfHealth+"-"+d.From {
			p.removed = append(p.removed, Change{Remove: &Removal{Node: is.Node.Name, CheckID: c.ID, Index: c.ModifyIndex}})
		}
	}
}

// countLost counts the removed instances whose endpoint is no longer offered, per removal and in total.
func (p *plan) countLost(there map[string]*Host, offered map[endpoint]bool) (lost int) {
	for _, c := range p.removed {
		r := c.Remove
		is := there[catalog.Fold(r.Node)]
		for _, i := range is.Instances {
			if r.CheckID == "" && (r.ServiceID == "" || r.ServiceID == i.ID) && !offered[is.endpoint(i)] {
				r.lost++
			}
		}
		lost += r.lost
	}
	return lost
}

// copyOf returns a host as the destination should have it.
func (d *Direction) copyOf(h *Host, name, id string, taken map[endpoint]standing, spare map[endpoint]bool) *Host {
	node := d.node(h.Node, name, id)
	out := &Host{Node: &node}
	with := map[string]bool{"": true}
	failed := h.failures()
	for _, i := range h.Instances {
		e := h.endpoint(i)
		if e.address == "" { // its copy would be answered with noAddress
			continue
		}
		if h.own(i) && (taken[e] == unregistered || (spare[e] || taken[e] == silent) && !failed.confirmed(i)) {
			out.Instances = append(out.Instances, d.instance(i, name))
			with[i.ID] = true
		}
	}
	for _, c := range h.Checks {
		if with[c.ServiceID] {
			out.Checks = append(out.Checks, d.check(c, name))
		}
	}
	return out
}

// plan groups changes by urgency.
type plan struct{ worse, changed, removed []Change }

// compare plans the changes that turn is into want. is may be nil.
func (p *plan) compare(d *Direction, want, is *Host) {
	have := index(is)
	instances := make(map[string]bool, len(want.Instances))
	checks := make(map[string][]*catalog.Check, len(want.Instances)+1) // checks to write, by instance ID
	known := make(map[string]bool, len(want.Checks))
	worse := map[string]bool{}
	for _, c := range want.Checks {
		known[c.ID] = true
		old := have.checks[c.ID]
		if old != nil && sameCheck(c, old) {
			continue
		}
		checks[c.ServiceID] = append(checks[c.ServiceID], c)
		if old != nil && old.Status != c.Status && c.Status == catalog.Critical {
			worse[c.ServiceID] = true
		}
	}
	write := func(service string, i *catalog.Instance) {
		c := Change{Register: &command.Register{Node: *want.Node, Instance: i, Checks: checks[service]}}
		if worse[service] {
			p.worse = append(p.worse, c)
		} else {
			p.changed = append(p.changed, c)
		}
	}
	if len(checks[""]) > 0 || is == nil || !sameNode(want.Node, is.Node) {
		write("", nil)
	}
	for _, i := range want.Instances {
		instances[i.ID] = true
		if old := have.instances[i.ID]; old == nil || !sameInstance(i, old) || len(checks[i.ID]) > 0 {
			write(i.ID, i)
		}
	}
	if is == nil {
		return
	}
	for _, i := range is.Instances {
		if !instances[i.ID] {
			p.removed = append(p.removed, Change{Remove: &Removal{Node: is.Node.Name, ServiceID: i.ID, Index: i.ModifyIndex}})
		}
	}
	for _, c := range is.Checks {
		if c.Origin() == catalog.FromHold && !d.AlwaysRename { // a hold selects the copy in muster
			continue
		}
		if !known[c.ID] && (c.ServiceID == "" || instances[c.ServiceID]) { // other checks are removed with their instance
			p.removed = append(p.removed, Change{Remove: &Removal{Node: is.Node.Name, CheckID: c.ID, Index: c.ModifyIndex}})
		}
	}
}

// rows indexes a host's rows by ID.
type rows struct {
	instances map[string]*catalog.Instance
	checks    map[string]*catalog.Check
}

func index(h *Host) (r rows) {
	if h == nil {
		return r
	}
	r = rows{make(map[string]*catalog.Instance, len(h.Instances)), make(map[string]*catalog.Check, len(h.Checks))}
	for _, i := range h.Instances {
		r.instances[i.ID] = i
	}
	for _, c := range h.Checks {
		r.checks[c.ID] = c
	}
	return r
}

func sameNode(want, is *catalog.Node) bool {
	return want.Name == is.Name && want.Address == is.Address && maps.Equal(want.TaggedAddresses, is.TaggedAddresses) && maps.Equal(want.Meta, is.Meta)
}

func sameInstance(want, is *catalog.Instance) bool {
	as := *is
	as.Node = want.Node
	return want.SameAs(&as)
}

func sameCheck(want, is *catalog.Check) bool {
	return want.Name == is.Name && want.Status == is.Status && want.ServiceID == is.ServiceID && want.Type == is.Type &&
		catalog.StoredAs(want.Notes, is.Notes) && catalog.StoredAs(want.Output, is.Output)
}
