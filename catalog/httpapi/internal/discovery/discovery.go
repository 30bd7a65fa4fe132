// Package discovery serves the catalog: nodes, services, health, holds, coordinates, events, prepared queries,
// transactions and the change stream.
package discovery

import (
	"log/slog"
	"slices"
	"sync"

	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/httpapi/internal/registration"
)

// Deps is what the handlers need.
type Deps struct {
	Datacenter   string
	Node         string
	ClientAgent  bool // this agent is not a server, so it holds no keys
	TranslateWAN bool // show instances of other datacenters with their WAN addresses

	State       endpoint.State
	Datacenters endpoint.Datacenters
	Inbox       Inbox

	ACL     *endpoint.ACL // nil: ACLs are disabled
	Log     *slog.Logger
	Closing <-chan struct{} // closed when streams must end
}

type handlers struct {
	Deps
	queryQuota sync.Mutex // held from the quota check of a prepared query until its commit
	unchecked  *registration.UncheckedWarner
}

// Routes returns the routes of the catalog.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{Deps: d, unchecked: registration.NewUncheckedWarner(d.Log)}
	return slices.Concat(h.catalogRoutes(), h.healthRoutes(), h.meshRoutes(), h.coordinateRoutes(), h.eventRoutes(), h.preparedRoutes(), h.holdRoutes(), []endpoint.Route{
		endpoint.NewRoute("/v1/txn", endpoint.ServerData, endpoint.Put(endpoint.PerObject, h.txn)),
		endpoint.NewRoute("/v1/agent/service/force-primary/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.forcePrimary)),
		endpoint.NewRoute("/v1/events/stream", endpoint.Local, endpoint.Get(endpoint.PerObject, h.eventStream)),
		endpoint.NewRoute("/v1/prometheus/sd", endpoint.ViewData, endpoint.Get(endpoint.PerObject, h.prometheusSD)).StaleByDefault(),
		endpoint.NewRoute("/v1/health/not-reporting", endpoint.ViewData, endpoint.Get(endpoint.PerObject, h.notReporting)),
		endpoint.NewRoute("/v1/internal/ui/nodes", endpoint.ViewData, endpoint.Get(endpoint.PerObject, h.internalUINodes)),
	})
}
