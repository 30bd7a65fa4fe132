package consul

import (
	"context"
	"strings"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/state"
)

// An agent that adopts Consul's needs what only Consul's catalog knows: the tags that others have set, and which
// services are registered although their token is gone. It finds that in the copy of its node. Without a sync, an import
// writes such a copy. The copy looks like that of a failed agent, so it is in no answer.

// awaitsAgent reports whether the check [catalog.CopiedSerfHealth] of a copy, which may be nil, has failed.
func awaitsAgent(c *catalog.Check) bool { return c != nil && c.Status == catalog.Critical }

// Standby returns the writes that keep the instances of an agent of Consul for the agent that adopts it. It leaves out
// what muster has already, and changes no copy that is in the answers.
func (o *Owners) Standby(h Host) (changes []Change) {
	d := ToMuster("")
	name, id := d.place(h.Node, o.nodes)
	is := o.nodes[catalog.Fold(name)]
	have := index(is)
	if is != nil && !awaitsAgent(have.checks[catalog.CopiedSerfHealth]) {
		return nil
	}
	failed := &catalog.Check{
		ID: catalog.CopiedSerfHealth, Name: "Agent of Consul", Status: catalog.Critical,
		Output: "Imported from Consul. These services wait for an agent of muster on " + h.Node.Name,
	}
	for _, i := range h.Instances {
		want, old := d.instance(i, name), have.instances[i.ID]
		if h.own(i) && o.endpoints[h.endpoint(i)] == unregistered && (old == nil || !sameInstance(want, old)) {
			changes = append(changes, Change{Register: &command.Register{Node: d.node(h.Node, name, id), Instance: want, Checks: []*catalog.Check{failed}}})
		}
	}
	return changes
}

// Submit sends a change to an agent of either side. An empty datacenter means the agent's own.
func (c *Change) Submit(ctx context.Context, agent *client.Client, datacenter string) error {
	route, body := c.request(datacenter)
	return agent.Submit(ctx, route, body)
}

// planHandOver removes the waiting instances that their new agent has registered, and a copied node with its last one.
func planHandOver(snap *state.Snapshot, nodes []*catalog.Node) (out []Change) {
	for _, n := range nodes {
		agent, aside := strings.CutSuffix(n.Name, "-"+OwnerConsul)
		if !aside || n.ID != catalog.CopyID(agent) || !n.Copied() || !awaitsAgent(snap.Check(n.Name, catalog.CopiedSerfHealth)) {
			continue
		}
		var done []Change
		waiting := snap.InstancesOn(n.Name)
		for _, i := range waiting {
			if snap.Instance(agent, i.ID) != nil {
				done = append(done, Change{Remove: &Removal{Node: n.Name, ServiceID: i.ID, Index: i.ModifyIndex}})
			}
		}
		if len(done) == len(waiting) {
			done = []Change{{Remove: &Removal{Node: n.Name, Index: n.ModifyIndex}}}
		}
		out = append(out, done...)
	}
	return out
}
