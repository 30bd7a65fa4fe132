package consulimport

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/cmd/internal/consuldata"
)

// planNodes plans the external nodes, which have no agent to register them.
func (p *Plan) planNodes(ctx context.Context, snap *consuldata.Snapshot) error {
	var have []api.NodeInfo
	body, _, err := p.muster.Blocking(ctx, client.Read{Path: "/v1/internal/ui/nodes", Whole: true}, 0)
	if err == nil {
		err = json.Unmarshal(body, &have)
	}
	if err != nil {
		return fmt.Errorf("read muster's nodes: %w", err)
	}
	byID, byName := index(have, func(n *api.NodeInfo) string { return catalog.Fold(n.ID) }), index(have, func(n *api.NodeInfo) string { return catalog.Fold(n.Node) })
	var datacenter string
	for _, n := range snap.Nodes {
		is, twin := byName[catalog.Fold(n.Node)], byID[catalog.Fold(n.ID)]
		serf := slices.IndexFunc(n.Checks, func(c consuldata.Check) bool { return c.CheckID == catalog.SerfHealth })
		switch {
		case n.PeerName != "":
			p.skip(nodeKind, n.Node, LeftOut, fmt.Sprintf("it belongs to the peer %q, and muster has no peers", n.PeerName))
		case n.NodeMeta[catalog.MetaCopy] != "": // it came from muster
		case serf >= 0 && n.Checks[serf].Name == agentCheckName:
			datacenter = n.Datacenter
			p.skip(nodeKind, n.Node, LeftOut, "its agent registers it"+listServices(n))
		case serf >= 0:
			p.skip(nodeKind, n.Node, Refused, "it has no agent, and muster removes such a node if it has the check serfHealth; give that check another ID"+listServices(n))
		case is != nil && slices.ContainsFunc(is.Checks, func(c *api.HealthCheck) bool { return c.CheckID == catalog.SerfHealth }):
			p.skip(nodeKind, n.Node, Refused, "an agent of muster has this name, and would remove the services")
		case n.ID != "" && twin != nil && twin != is:
			p.skip(nodeKind, n.Node, Refused, fmt.Sprintf("node %q of muster has its ID; deregister that one", twin.Node))
		default:
			p.planNode(n, is)
		}
	}
	if len(have) > 0 && datacenter != "" && !catalog.EqualFold(datacenter, have[0].Datacenter) {
		p.Notes = append(p.Notes, fmt.Sprintf("Warning: the datacenter is %q in Consul and %q in muster. Policies, identities and queries that name it are not changed", datacenter, have[0].Datacenter))
	}
	if datacenter != "" {
		p.Notes = append(p.Notes, "Services on the nodes of agents return with service files and muster agent -adopt-consul, except those that were written to /v1/catalog/register")
	}
	return nil
}

// agentCheckName is the name that Consul's leader gives to the check serfHealth of a gossip member.
const agentCheckName = "Serf Health Status"

// listServices names the instances of a node that is not imported. A snapshot does not say who registered them.
func listServices(n *consuldata.Node) string {
	var ids []string
	for i := range n.Services {
		if id := n.Services[i].ID; id != catalog.ServersService {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	slices.Sort(ids)
	return ". Services not imported: " + strings.Join(ids, ", ")
}

// txnOp is one operation of /v1/txn.
type txnOp struct {
	Node    *txnRow `json:",omitempty"`
	Service *txnRow `json:",omitempty"`
	Check   *txnRow `json:",omitempty"`
}

type txnRow struct {
	Verb    string
	Node    json.RawMessage  `json:",omitempty"` // a node, or the name of a service's node
	Service *api.NodeService `json:",omitempty"`
	Check   *api.HealthCheck `json:",omitempty"`
}

// nodeDiff collects the writes that give muster the rows of one node.
type nodeDiff struct {
	// ops holds the operations by service ID, and those of the node under "". A service is written together with its
	// checks, so that a dead one is never in the answers.
	ops      map[string][]txnOp
	replaces bool
}

// verb returns the verb that writes a row, or "" if muster has it already.
func (d *nodeDiff) verb(exists bool, same func() bool) string {
	switch {
	case !exists:
		return "cas" // with index 0: only if it is still missing
	case same():
		return ""
	}
	d.replaces = true
	return "set"
}

// planNode plans one node with its services and checks. is may be nil.
func (p *Plan) planNode(n *consuldata.Node, is *api.NodeInfo) {
	d := nodeDiff{ops: map[string][]txnOp{}}
	want := api.Node{ID: n.ID, Node: n.Node, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.NodeMeta, Locality: n.Locality}
	if is != nil && is.Meta[catalog.MetaCopy] != "" { // the original takes the place of the sync's copy
		d.ops[""], is = []txnOp{{Node: &txnRow{Verb: "delete", Node: encode(api.Node{Node: n.Node})}}}, nil
	}
	if verb := d.verb(is != nil, func() bool { return sameNode(&want, is) }); verb != "" {
		d.ops[""] = append(d.ops[""], txnOp{Node: &txnRow{Verb: verb, Node: encode(want)}})
	}
	is = cmp.Or(is, &api.NodeInfo{})
	services, checks := index(is.Services, func(s **api.NodeService) string { return (*s).ID }), index(is.Checks, func(c **api.HealthCheck) string { return (*c).CheckID })
	for i := range n.Services {
		def := n.Services[i].Definition()
		if err := def.Validate().Err(); err != nil {
			p.skip(nodeKind, n.Node, Refused, fmt.Sprintf("service %q: %v", def.ID, err))
			return
		}
		def = def.Normalize()
		s, old := convert.Service(def.Instance()), services[def.ID]
		if verb := d.verb(old != nil, func() bool { return sameService(*s, **old) }); verb != "" {
			d.ops[s.ID] = append(d.ops[s.ID], txnOp{Service: &txnRow{Verb: verb, Node: encode(n.Node), Service: s}})
		}
	}
	for i := range n.Checks {
		c := convertCheck(n.Node, &n.Checks[i])
		old := checks[c.CheckID]
		if verb := d.verb(old != nil, func() bool { return sameCheck(c, *old) }); verb != "" {
			d.ops[c.ServiceID] = append(d.ops[c.ServiceID], txnOp{Check: &txnRow{Verb: verb, Check: c}})
		}
	}
	if len(d.ops) > 0 && !d.replaces {
		p.add(nodeKind, n.Node, p.transact(d.ops))
	} else {
		p.replace(nodeKind, n.Node, len(d.ops) == 0, p.transact(d.ops))
	}
}

// maxTxnBytes is well below the limit of a request, so that one more group always fits.
const maxTxnBytes = catalog.MaxValueBytes / 2

// transact writes groups of operations in the order of their keys. It uses few transactions, and splits no group.
func (p *Plan) transact(groups map[string][]txnOp) writeFunc {
	return func(ctx context.Context) error {
		var txn []txnOp
		size := 0
		for _, key := range slices.Sorted(maps.Keys(groups)) {
			group := groups[key]
			more := len(encode(group))
			if len(txn) > 0 && (len(txn)+len(group) > command.MaxTxnOps || size+more > maxTxnBytes) {
				if err := p.muster.Submit(ctx, "/v1/txn", txn); err != nil {
					return err
				}
				txn, size = nil, 0
			}
			txn, size = append(txn, group...), size+more
		}
		return p.muster.Submit(ctx, "/v1/txn", txn)
	}
}

func encode[T any](v T) json.RawMessage {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the API's types always encode
	}
	return text
}

// defaultInterval is what muster stores for a definition without an interval.
const defaultInterval = 30 * time.Second

// convertCheck keeps a definition only if it names something to probe.
func convertCheck(node string, c *consuldata.Check) *api.HealthCheck {
	row := &catalog.Check{
		Node: node, ID: c.CheckID, Name: cmp.Or(c.Name, c.CheckID), Status: catalog.Status(c.Status), Notes: c.Notes, Output: c.Output, ServiceID: c.ServiceID, Type: c.Type,
	}
	if !row.Status.Valid() {
		row.Status = catalog.Critical
	}
	if d := c.Definition; d.HTTP+d.TCP+d.UDP+d.GRPC != "" {
		d.PreferHTTP()
		d.Interval = cmp.Or(d.Interval, defaultInterval)
		row.Definition = &d
	}
	return convert.Check(row)
}

func sameNode(want *api.Node, is *api.NodeInfo) bool {
	return (want.ID == "" || catalog.EqualFold(want.ID, is.ID)) && want.Address == is.Address &&
		maps.Equal(want.TaggedAddresses, is.TaggedAddresses) && maps.Equal(want.Meta, is.Meta) && want.Locality.Equal(is.Locality)
}

func sameService(want, is api.NodeService) bool {
	is.CreateIndex, is.ModifyIndex = 0, 0
	return slices.Equal(encode(want), encode(is))
}

// sameCheck ignores the status of a check that muster probes, because muster's result is newer.
func sameCheck(want, is *api.HealthCheck) bool {
	def := is.Definition
	probed := def.Interval != "" && def.NotProbed == ""
	def.NotProbed = ""
	return want.Name == is.Name && want.Notes == is.Notes && want.ServiceID == is.ServiceID && (probed || want.Status == is.Status) &&
		slices.Equal(encode(want.Definition), encode(def))
}
