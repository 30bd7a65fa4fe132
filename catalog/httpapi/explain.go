package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
)

// Explainer tells what this agent's DNS server answers, and why. Explain does not
// wait, asks nobody else, and may be called by many at once.
type Explainer interface {
	// Explain takes a question of class IN as people write it. A name or type that
	// DNS cannot carry is Invalid.
	Explain(name, qtype string, tcp bool) (api.Explanation, error)
}

// dnsRoutes are the paths about this agent's DNS server.
func (s *Server) dnsRoutes() []route {
	return []route{{template: "/v1/dns/explain", place: ofAgent, methods: get(perObject, s.explain)}}
}

// explain takes ?name, ?type (A when left out) and ?tcp.
func (s *Server) explain(r *request) (answer, error) {
	if s.deps.DNS == nil {
		return answer{}, failf(http.StatusNotFound, "DNS is off on this agent")
	}
	name, qtype := r.query.Get("name"), r.query.Get("type")
	if name == "" {
		return answer{}, catalog.Errorf(catalog.Invalid, "name: say which name, such as name=web.service.consul")
	}
	if err := plain("name", name); err != nil {
		return answer{}, err
	}
	if qtype == "" {
		qtype = "A"
	}
	tcp, err := r.flag("tcp")
	if err != nil {
		return answer{}, err
	}
	if !s.ownDatacenter(r.query.Get("dc")) {
		return answer{}, catalog.Errorf(catalog.Invalid, "dc: an agent explains its own answers only; ask one of that datacenter")
	}
	e, err := s.deps.DNS.Explain(name, qtype, tcp)
	if err != nil {
		return answer{}, err
	}
	if err := s.mayExplain(r, &e); err != nil {
		return answer{}, err
	}
	if len(e.Answer) == 0 {
		if why := s.notInDNS(r, name); why != "" {
			e.Reason = why
		}
	}
	return reply(e), nil
}

// mayExplain returns why the caller may not see an explanation: it tells of all services and nodes that were considered.
func (s *Server) mayExplain(r *request, e *api.Explanation) error {
	if r.who.Authorizer == nil {
		return nil
	}
	read := func(service, node string) (err error) {
		if service != "" {
			err = r.may(acl.Service, acl.Read, service)
		}
		if err == nil && node != "" {
			err = r.may(acl.Node, acl.Read, node)
		}
		return err
	}
	for i := range e.Names {
		name := &e.Names[i]
		err := read(name.Service, name.Node)
		for j := 0; err == nil && j < len(name.Considered); j++ {
			err = read(name.Considered[j].Service, name.Considered[j].Node)
		}
		if err != nil {
			return s.refused(r, err)
		}
	}
	return nil
}

// notInDNS tells of a service or node that is in the catalog under a name that DNS cannot carry.
func (s *Server) notInDNS(r *request, name string) string {
	snap, err := s.see(r)
	if err != nil {
		return ""
	}
	service, _, _ := strings.Cut(name, ".service.")
	if err := catalog.ValidServiceName(service); err != nil && snap.HasService(service) {
		return fmt.Sprintf("the service %q is registered, but its name is not valid in DNS. Programs can find it over HTTP", service)
	}
	node, _, _ := strings.Cut(name, ".node.")
	if err := catalog.ValidNodeName(node); err != nil && snap.Node(node) != nil {
		return fmt.Sprintf("the node %q is registered, but its name is not valid in DNS. Programs can find it over HTTP", node)
	}
	return ""
}
