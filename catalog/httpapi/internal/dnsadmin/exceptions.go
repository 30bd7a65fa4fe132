package dnsadmin

import (
	"cmp"
	"net/http"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
)

// exceptions lets a program that follows the catalog count the instances in DNS. The answer is empty while all is well,
// however large the catalog is.
func (h *handlers) exceptions(r *endpoint.Request) (endpoint.Response, error) {
	if h.DNS == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "DNS is off on this agent")
	}
	if !r.IsLocalDatacenter(r.Query.Get("dc")) {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "dc: ask an agent of that datacenter")
	}

	all := h.DNS.Exceptions()
	if _, err := r.VisibleSnapshot(); err != nil { // the rules may be newer than the request
		return endpoint.Response{}, err
	}

	all.Instances = endpoint.Readable(r, all.Instances, func(i api.InstanceException) error {
		return cmp.Or(r.Check(acl.Service, acl.Read, i.Service), r.Check(acl.Node, acl.Read, i.Node))
	})
	all.Tags = endpoint.Readable(r, all.Tags, func(t api.TagException) error {
		return r.Check(acl.Service, acl.Read, t.Service)
	})
	all.Claims = endpoint.Readable(r, all.Claims, func(c api.TagClaim) error {
		return cmp.Or(r.Check(acl.Service, acl.Read, c.Service), r.Check(acl.Node, acl.Read, c.Node))
	})
	all.Unobserved = endpoint.Readable(r, all.Unobserved, func(c api.UnobservedCheck) error {
		if c.Service == "" {
			return r.Check(acl.Node, acl.Read, c.Node)
		}
		return cmp.Or(r.Check(acl.Service, acl.Read, c.Service), r.Check(acl.Node, acl.Read, c.Node))
	})

	// The UI asks every two seconds. Such checks usually share their cause, and the metric counts all.
	const maxUnobserved = 500
	all.Unobserved = all.Unobserved[:min(len(all.Unobserved), maxUnobserved)]

	return endpoint.JSON(all), nil
}
