package local

import (
	"cmp"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/command"
)

// The first registration of an instance must change no answer that Consul gave for this node. The copy of the node says
// what Consul's catalog has; see [state.Snapshot.Inherited].

// catalogTags returns the row whose tags an instance with EnableTagOverride keeps, or nil.
func (d *planner) catalogTags(id string) *catalog.Instance {
	if have := d.have.instances[id]; have != nil {
		return have
	}
	return d.snapshot.Inherited(d.node.Name, id)
}

// awaitsTags reports whether a step must wait, because the snapshot is too old to know the catalog's tags. The node is
// registered by now, so the next change of its rows starts another pass.
func (d *planner) awaitsTags(s step) bool {
	if want := d.want.instances[s.service]; want == nil || !want.EnableTagOverride {
		return false
	}
	node := d.snapshot.Node(d.node.Name)
	return node == nil || node.Copied()
}

// inheritSteps registers with the node's token what Consul serves, although the token of the service or of a check may
// no longer write it. From then on it is like any instance that outlives its token.
func (d *planner) inheritSteps(p *plan) {
	for id, want := range d.want.instances {
		if d.acls == nil || d.have.instances[id] != nil {
			continue
		}
		row := d.snapshot.Inherited(d.node.Name, id)
		if row == nil {
			continue
		}
		if source, has := want.Meta[catalog.MetaSource]; has {
			row.Meta[catalog.MetaSource] = source
		}
		w, denied := newRows(), d.acls.DeniesService(d.snapshot, d.secrets.service(id), want.Name)
		w.instances[id] = row
		for _, c := range d.want.checks {
			if c.ServiceID == id {
				w.checks[c.ID], denied = c, denied || d.acls.DeniesService(d.snapshot, d.secrets.check(c), want.Name)
			}
		}
		if denied {
			checks := slices.SortedFunc(maps.Values(w.checks), func(a, b *catalog.Check) int { return cmp.Compare(a.ID, b.ID) })
			p.steps = append(p.steps, step{
				rank: rankInheritance, key: id, service: id, secret: d.secrets.service(""), writes: w, isFallback: true,
				command: &command.Register{Node: d.node, SkipNodeUpdate: true, Instance: row, Checks: checks},
			})
		}
	}
}
