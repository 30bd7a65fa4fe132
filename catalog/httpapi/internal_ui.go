package httpapi

import (
	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
	"muster/catalog/state"
)

func sampleNodeInfo() *api.NodeInfo {
	return &api.NodeInfo{Services: []*api.NodeService{sampleNodeService()}, Checks: []*api.HealthCheck{sampleCheck()}}
}

// internalUINodes lists all nodes with all that is on them, which is the whole catalog at
// one index. Consul's UI asks it so, and so do ours and muster top.
func (s *Server) internalUINodes(r *request) (answer, error) {
	keep, err := filter.New(r.query.Get("filter"), sampleNodeInfo)
	if err != nil {
		return answer{}, err
	}
	meta, near := r.nodeMeta(), s.near(r)
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		rows, _ := snap.Nodes()
		nodes := []*api.NodeInfo{}
		for _, n := range rows {
			if hasMeta(n, meta) {
				nodes = append(nodes, shapeNodeInfo(snap, n))
			}
		}
		nodes, err := keep.Only(nodes)
		sortNear(snap, near, nodes, func(n *api.NodeInfo) string { return n.Node })
		return found{value: nodes, mark: snap.RowsMark()}, err
	})
}

func shapeNodeInfo(snap *state.Snapshot, n *catalog.Node) *api.NodeInfo {
	return &api.NodeInfo{
		ID: n.ID, Node: n.Name, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: nonNilMap(n.TaggedAddresses), Meta: nonNilMap(n.Meta), Locality: n.Locality,
		Services: each(snap.InstancesOn(n.Name), shapeService), Checks: each(snap.ChecksOn(n.Name), shapeCheck),
		CreateIndex: n.CreateIndex, ModifyIndex: n.ModifyIndex,
	}
}
