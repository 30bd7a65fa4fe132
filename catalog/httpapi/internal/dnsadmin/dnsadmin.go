// Package dnsadmin serves the administration of DNS: explanations of answers, the cache of forwarded answers, TSIG
// keys, dynamic records and DNSSEC keys.
package dnsadmin

import (
	"slices"

	"muster/catalog/dynamic"
	"muster/catalog/httpapi/internal/endpoint"
)

// Deps is what the handlers need.
type Deps struct {
	DNS        Explainer                                  // nil: DNS is disabled
	Zones      ZoneSigner                                 // used only on servers
	RecordText func(*dynamic.Record) (rtype, data string) // formats a record as in a zone file
}

type handlers struct{ Deps }

// Routes returns the routes of DNS administration.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{d}
	return slices.Concat(h.updateRoutes(), h.dnssecRoutes(), []endpoint.Route{
		endpoint.NewRoute("/v1/dns/explain", endpoint.Local, endpoint.Get(endpoint.PerObject, h.explain)),
		endpoint.NewRoute("/v1/dns/exceptions", endpoint.Local, endpoint.Get(endpoint.PerObject, h.exceptions)),
		endpoint.NewRoute("/v1/dns/flush", endpoint.Local, endpoint.Put(endpoint.AgentWrite, h.flush)),
	})
}
