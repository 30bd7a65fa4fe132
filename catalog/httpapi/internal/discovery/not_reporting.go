package discovery

import (
	"muster/catalog/health"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// notReporting lists the nodes whose agents are alive, and reach no server. Consul's routes show them as passing.
func (h *handlers) notReporting(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		nodes, _ := snap.Nodes()

		names := []string{}
		for _, n := range nodes {
			if !health.Reports(snap.NodeCondition(n.Name)) {
				names = append(names, n.Name)
			}
		}
		return endpoint.Result{Value: names, Index: snap.RowsIndex()}, nil
	})
}
