package dnsadmin

import (
	"net/http"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
)

// flush empties this agent's cache of forwarded answers. ?name limits that to a name and the names below it.
func (h *handlers) flush(r *endpoint.Request) (endpoint.Response, error) {
	if h.DNS == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "DNS is off on this agent")
	}
	name := "."
	if r.Query.Has("name") {
		name = r.Query.Get("name")
	}
	if name == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "name: is empty; leave it out to flush all names")
	}
	if err := endpoint.ValidName("name", name); err != nil {
		return endpoint.Response{}, err
	}
	if !r.IsLocalDatacenter(r.Query.Get("dc")) {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "dc: an agent flushes its own cache only; ask one of that datacenter")
	}
	flushed, err := h.DNS.Flush(name)
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.JSON(api.DNSFlush{Flushed: flushed}), nil
}
