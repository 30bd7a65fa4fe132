package state

import (
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// An agent that takes the place of an agent of Consul inherits from the copy of that node.

// copyOfAgent returns the copy of the node of Consul's agent with a name, or nil. The copy may have been renamed.
func (t *tables) copyOfAgent(name string) *catalog.Node {
	if n := t.nodeByUUID(catalog.CopyID(name)); n != nil && n.Copied() && t.check(n.Name, catalog.CopiedSerfHealth) != nil {
		return n
	}
	return nil
}

// reservesName reports whether a node keeps an ordinary invitation from using its name. The copy of an agent of Consul
// does not, because that host is expected to move. It steps aside when the new agent joins.
func (t *tables) reservesName(name string) bool {
	n := t.node(name)
	if copied := t.copyOfAgent(name); n != nil && copied != nil && t.level >= catalog.LevelHosts {
		return copied.Name != n.Name
	}
	return n != nil
}

// Inherited returns an instance as Consul's catalog has it on the node of an agent, without the marks of a copy. It
// returns nil if there is no such copy. It ignores ACLs.
func (s *Snapshot) Inherited(node, id string) *catalog.Instance {
	return tablesOf(s).inherited(node, id)
}

func (t *tables) inherited(node, id string) *catalog.Instance {
	from := t.copyOfAgent(node)
	if from == nil || t.instance(from.Name, id) == nil {
		return nil
	}
	i := *t.instance(from.Name, id)
	i.Node, i.Meta, i.CreateIndex, i.ModifyIndex = node, withoutMarks(i.Meta), 0, 0
	return &i
}

func withoutMarks(meta map[string]string) map[string]string {
	meta = maps.Clone(meta)
	delete(meta, catalog.MetaCopy)
	delete(meta, catalog.MetaSource)
	return meta
}

// inherits reports whether a registration only gives a node what Consul's catalog has on it. The node's token is enough
// for that, because Consul has checked the service's token, which may be gone by now. The checks are the agent's choice,
// because that token may set their status anyway. They must be new, and so must the instance.
func (p authorizer) inherits(c *command.Register) bool {
	node := p.node(c.Node.Name)
	if c.Instance == nil || !c.SkipNodeUpdate || node == nil || node.Copied() || p.write(acl.Node, node.Name) != nil {
		return false
	}
	asked := *c.Instance
	asked.Node, asked.Meta = node.Name, withoutMarks(asked.Meta) // the copy has lost the original's source
	want := p.inherited(node.Name, asked.ID)
	return want != nil && asked.SameRegistration(want) && p.instance(node.Name, asked.ID) == nil && !slices.ContainsFunc(c.Checks, func(k *catalog.Check) bool {
		return k.ServiceID != asked.ID || k.Definition != nil || p.check(node.Name, k.ID) != nil
	})
}
