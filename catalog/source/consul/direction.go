package consul

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/state"
)

// Direction holds the rules for copying rows from one side to the other.
type Direction struct {
	// From is the source side, "consul" or "muster". Copies have it as their [catalog.MetaSource], and in some names.
	From string
	// Origin is the [catalog.MetaCopy] value of new copies. Mine recognizes the meta of our existing copies.
	Origin string
	Mine   func(meta map[string]string) bool
	// Servers is the metaServers value of copied nodes, if they have one.
	Servers string
	// Datacenter is the datacenter of the destination.
	Datacenter string
	// AlwaysRename gives every copied node a suffix, because Consul agents remove unknown rows from their own nodes. In
	// muster a copy keeps the node's name until a muster agent takes it.
	AlwaysRename bool

	disregarded map[string]bool // by folded name
}

// disregard makes the instances on a node of the destination count as [silent], so that healthy copies join them.
func (d *Direction) disregard(node string) {
	if d.disregarded == nil {
		d.disregarded = map[string]bool{}
	}
	d.disregarded[catalog.Fold(node)] = true
}

// ToMuster returns the direction from Consul to a datacenter of muster.
func ToMuster(datacenter string) Direction {
	return Direction{From: "consul", Origin: "consul", Mine: func(meta map[string]string) bool { return meta[catalog.MetaCopy] == "consul" }, Datacenter: datacenter}
}

// metaServers is the meta key of a copied node in Consul that has a short hash for each server of the copying cluster.
// A cluster that is rebuilt on the same servers has a new lineage, and recognizes its old copies by this.
const metaServers = "muster-servers"

// maxMarkedServers keeps the value of metaServers within Consul's limit of 512 bytes.
const maxMarkedServers = 32

// ToConsul returns the direction from a cluster to Consul.
func ToConsul(snap *state.Snapshot) Direction {
	h := snap.Ancestry()
	var servers []string
	for _, e := range snap.Entries(catalog.ServersService) {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", catalog.Fold(e.Node.Name), e.Node.Address, e.Instance.Port))
		servers = append(servers, hex.EncodeToString(sum[:6]))
	}
	slices.Sort(servers)
	mine := func(meta map[string]string) bool {
		origin := meta[catalog.MetaCopy]
		if len(origin) != len(h.Lineage.String()) {
			return false
		}
		if h.Includes(origin) {
			return true
		}
		// One server may have moved here from a cluster that still runs, but not most of them.
		theirs := strings.Fields(meta[metaServers])
		return len(theirs) > 2*len(slices.DeleteFunc(slices.Clone(theirs), func(s string) bool { return slices.Contains(servers, s) }))
	}
	return Direction{
		From: "muster", Origin: h.Lineage.String(), AlwaysRename: true, Mine: mine,
		Servers: strings.Join(servers[:min(len(servers), maxMarkedServers)], " "),
	}
}

// nodeID returns the ID of a copied node. Copies in Consul have none.
func (d *Direction) nodeID(name string) string {
	if d.AlwaysRename {
		return ""
	}
	return catalog.CopyID(name)
}

// place returns the name and ID for the copy of a node: the first candidate name that is free or already belongs to the
// copy. there holds the destination's nodes by folded name.
func (d *Direction) place(n *catalog.Node, there map[string]*Host) (name, id string) {
	id = d.nodeID(n.Name)
	if h := there[catalog.Fold(n.Name)]; id != "" && h != nil && !d.mine(h.Node) && catalog.EqualFold(h.Node.ID, id) {
		id = d.nodeID(n.Name + " aside") // a node without an ID was registered over the copy and inherited its ID
	}
	renamed := n.Name + "-" + d.From
	names := []string{n.Name, renamed, renamed + "-" + d.Origin[:min(4, len(d.Origin))]}
	if d.AlwaysRename {
		names = names[1:]
	}
	for _, name := range names {
		if h := there[catalog.Fold(name)]; h == nil || d.mine(h.Node) && catalog.EqualFold(h.Node.ID, id) {
			return name, id
		}
	}
	return names[len(names)-1], id
}

func (d *Direction) mine(n *catalog.Node) bool { return d.Mine(n.Meta) }

func (d *Direction) withOriginMeta(meta map[string]string) map[string]string {
	out := make(map[string]string, len(meta)+2)
	maps.Copy(out, meta)
	out[catalog.MetaSource], out[catalog.MetaCopy] = d.From, d.Origin
	return out
}

// noAddress is the address of the copy of a node that has none, such as the node of a Kubernetes cluster. Neither side
// updates a node without an address. This name never resolves (RFC 6761).
const noAddress = "no-address.invalid"

func (d *Direction) node(n *catalog.Node, name, id string) catalog.Node {
	meta := d.withOriginMeta(n.Meta)
	if d.Servers != "" {
		meta[metaServers] = d.Servers
	}
	return catalog.Node{
		ID: id, Name: name, Address: cmp.Or(n.Address, noAddress), Datacenter: d.Datacenter,
		TaggedAddresses: n.TaggedAddresses, Meta: meta,
	}
}

// instance copies the fields of an instance that both APIs support.
func (d *Direction) instance(i *catalog.Instance, node string) *catalog.Instance {
	return &catalog.Instance{
		Node: node, ID: i.ID, Name: i.Name, Tags: i.Tags, Address: i.Address, Port: i.Port, TaggedAddresses: i.TaggedAddresses,
		Meta: d.withOriginMeta(i.Meta), Weights: i.Weights, EnableTagOverride: i.EnableTagOverride,
	}
}

// check copies a check. It renames serfHealth, because both sides treat a node with that check as a gossip member, and
// remove the node if gossip does not know it.
func (d *Direction) check(c *catalog.Check, node string) *catalog.Check {
	id := c.ID
	if id == catalog.SerfHealth {
		id += "-" + d.From
	}
	return &catalog.Check{Node: node, ID: id, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output, ServiceID: c.ServiceID, Type: c.Type}
}

// Host is a node with its instances and checks. The rows are shared and must not be modified.
type Host struct {
	Node      *catalog.Node
	Instances []*catalog.Instance
	Checks    []*catalog.Check
}

// HostsOf returns all hosts of a snapshot.
func HostsOf(snap *state.Snapshot) []Host {
	nodes, _ := snap.Nodes()
	out := make([]Host, len(nodes))
	for i, n := range nodes {
		out[i] = Host{n, snap.InstancesOn(n.Name), snap.ChecksOn(n.Name)}
	}
	return out
}

// copied reports whether the host is a copy, or i is one. i may be nil.
func (h *Host) copied(i *catalog.Instance) bool {
	return h.Node.Copied() || i != nil && i.Copied()
}

// own reports whether an instance was registered on this side and may be copied. The servers' own service is never
// copied.
func (h *Host) own(i *catalog.Instance) bool {
	return !h.copied(i) && !catalog.EqualFold(i.Name, catalog.ServersService)
}

// endpoint identifies the same instance on both sides.
type endpoint struct {
	service, address string // case-folded
	port             int
}

func (h *Host) endpoint(i *catalog.Instance) endpoint {
	address := i.Address
	if address == "" {
		address = h.Node.Address
	}
	return endpoint{catalog.Fold(i.Name), catalog.Fold(address), i.Port}
}

// standing is what a side knows about an endpoint that is registered there.
type standing int

const (
	unregistered standing = iota
	failing               // a check has found it critical
	silent                // it is critical only because nobody reports on it
	healthy
)

// ownEndpoints returns the standing of the endpoints that are registered on the destination.
func (d *Direction) ownEndpoints(side []Host) map[endpoint]standing {
	out := map[endpoint]standing{}
	for n := range side {
		h := &side[n]
		failed := h.failures()
		isDisregarded := d.disregarded[catalog.Fold(h.Node.Name)]

		for _, i := range h.Instances {
			if !h.own(i) {
				continue
			}

			is := silent
			if !isDisregarded {
				is = d.standing(failed.of(i))
			}
			e := h.endpoint(i)
			out[e] = max(out[e], is)
		}
	}
	return out
}

// failures holds the critical checks of a host by service ID, where "" stands for the node. A host may have thousands of
// instances, and all their checks are critical when its agent has just registered them.
type failures map[string][]*catalog.Check

func (h *Host) failures() failures {
	out := failures{}
	for _, c := range h.Checks {
		if c.Status == catalog.Critical {
			out[c.ServiceID] = append(out[c.ServiceID], c)
		}
	}
	return out
}

// of returns those that affect an instance.
func (f failures) of(i *catalog.Instance) []*catalog.Check { return slices.Concat(f[""], f[i.ID]) }

// confirmed reports whether one of them affects an instance, and is not just a short restart.
func (f failures) confirmed(i *catalog.Instance) bool {
	return slices.ContainsFunc(f.of(i), health.Confirmed)
}

// standing judges an instance of the destination. A program reports to one agent only, so its TTL check at the other
// one has expired or was never updated. A failed agent of Consul says nothing about its host either, because muster's
// agent may have replaced it. A failed agent of muster does count: Consul notices a dead host seconds later.
func (d *Direction) standing(critical []*catalog.Check) standing {
	out := healthy
	for _, c := range critical {
		switch {
		case c.ID == catalog.SerfHealth && d.AlwaysRename:
			return silent
		case c.Type == string(catalog.KindTTL) && (c.Output == "" || strings.HasPrefix(c.Output, "TTL expired")):
			out = min(out, silent)
		default:
			out = failing
		}
	}
	return out
}

// health returns the worst status of the checks that affect an instance.
func (h *Host) health(i *catalog.Instance) catalog.Status {
	worst := catalog.Passing
	for _, c := range h.Checks {
		if (c.ServiceID == "" || c.ServiceID == i.ID) && (c.Status == catalog.Critical || worst == catalog.Passing) {
			worst = c.Status
		}
	}
	return worst
}
