package consul

import (
	"crypto/sha256"
	"maps"

	"github.com/google/uuid"

	"muster/catalog"
)

// Direction is one of the two ways in which rows are copied.
type Direction struct {
	// From is the side that the rows come from, "consul" or "muster". It is their [catalog.MetaSource], and part of names.
	From string
	// Origin is the value of [catalog.MetaCopy] in new copies. Mine tells it in old ones.
	Origin string
	Mine   func(origin string) bool
	// Datacenter is that of the side that gets the copies.
	Datacenter string
	// Aside keeps copies off the names of their nodes. Consul's agents remove from their own nodes what they have not registered. In muster a
	// copy has the name of its node until an agent of muster has that name.
	Aside bool
}

// ToMuster returns the direction from Consul to a datacenter of muster.
func ToMuster(datacenter string) Direction {
	return Direction{From: "consul", Origin: "consul", Mine: func(o string) bool { return o == "consul" }, Datacenter: datacenter}
}

// ToConsul returns the direction from a cluster with a history to Consul.
func ToConsul(h catalog.History) Direction {
	return Direction{
		From: "muster", Origin: h.Lineage.String(), Aside: true,
		Mine: func(o string) bool { return len(o) == len(h.Lineage.String()) && h.Includes(o) },
	}
}

// nodeID is that of the copy of a node, which keeps it when it changes its name. Copies in Consul have none.
func (d *Direction) nodeID(name string) string {
	if d.Aside {
		return ""
	}
	sum := sha256.Sum256([]byte("muster copy of a node from " + d.From + ": " + catalog.Fold(name)))
	id := uuid.UUID(sum[:16])
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // version 8, as of RFC 9562: our own
	return id.String()
}

// place returns the name and ID that the copy of a node gets among the nodes of the other side, by folded name: the first name
// that is free or its own already.
func (d *Direction) place(n *catalog.Node, there map[string]*Host) (name, id string) {
	id = d.nodeID(n.Name)
	if h := there[catalog.Fold(n.Name)]; id != "" && h != nil && !d.mine(h.Node) && catalog.EqualFold(h.Node.ID, id) {
		id = d.nodeID(n.Name + " aside") // somebody registered a node without an ID over the copy, and so got that of the copy
	}
	aside := n.Name + "-" + d.From
	names := []string{n.Name, aside, aside + "-" + d.Origin[:min(4, len(d.Origin))]}
	if d.Aside {
		names = names[1:]
	}
	for _, name := range names {
		if h := there[catalog.Fold(name)]; h == nil || d.mine(h.Node) && catalog.EqualFold(h.Node.ID, id) {
			return name, id
		}
	}
	return names[len(names)-1], id
}

func (d *Direction) mine(n *catalog.Node) bool { return d.Mine(n.Meta[catalog.MetaCopy]) }

func (d *Direction) marked(meta map[string]string) map[string]string {
	out := make(map[string]string, len(meta)+2)
	maps.Copy(out, meta)
	out[catalog.MetaSource], out[catalog.MetaCopy] = d.From, d.Origin
	return out
}

func (d *Direction) node(n *catalog.Node, name, id string) catalog.Node {
	return catalog.Node{
		ID: id, Name: name, Address: n.Address, Datacenter: d.Datacenter, TaggedAddresses: n.TaggedAddresses, Meta: d.marked(n.Meta),
	}
}

// instance copies what both APIs know of an instance.
func (d *Direction) instance(i *catalog.Instance, node string) *catalog.Instance {
	return &catalog.Instance{
		Node: node, ID: i.ID, Name: i.Name, Tags: i.Tags, Address: i.Address, Port: i.Port, TaggedAddresses: i.TaggedAddresses,
		Meta: d.marked(i.Meta), Weights: i.Weights, EnableTagOverride: i.EnableTagOverride,
	}
}

// check copies a check. Whoever has a check serfHealth is a member of gossip to either side, and is removed as
// a lost one where gossip does not know it. So the copy has another ID.
func (d *Direction) check(c *catalog.Check, node string) *catalog.Check {
	id := c.ID
	if id == catalog.SerfHealth {
		id += "-" + d.From
	}
	return &catalog.Check{Node: node, ID: id, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output, ServiceID: c.ServiceID, Type: c.Type}
}
