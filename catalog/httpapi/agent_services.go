package httpapi

import (
	"net/http"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
)

func (s *Server) shapeAgentService(i *catalog.Instance) *api.AgentService {
	out := &api.AgentService{
		ID: i.ID, Service: i.Name, Tags: nonNil(i.Tags), Meta: nonNilMap(i.Meta), Port: i.Port, Ports: i.Ports, Address: i.Address,
		TaggedAddresses: shapeAddresses(i.TaggedAddresses), Weights: api.Weights(i.Weights),
		EnableTagOverride: i.EnableTagOverride, DNS: shapeDNS(i.DNS), Locality: i.Locality, Guard: shapeGuard(i.Guard), Datacenter: s.cfg.Datacenter,
	}
	if s.deps.SourceOf != nil {
		out.Source = s.deps.SourceOf(i)
	}
	if m := i.Mesh; m != nil {
		out.Kind, out.SocketPath = m.Kind, m.SocketPath
		if m.Proxy != nil {
			out.Proxy = new(api.NewProxy(m.Proxy))
		}
		if m.Connect != nil {
			out.Connect = new(api.NewConnect(m.Connect))
		}
	}
	return out
}

func sampleAgentService() *api.AgentService { return &api.AgentService{Tags: []string{""}} }

// agentServices maps the id of each registered instance to it. It waits with ?hash.
func (s *Server) agentServices(r *request) (answer, error) {
	keep, err := filter.New(r.query.Get("filter"), sampleAgentService)
	if err != nil {
		return answer{}, err
	}
	return s.byHash(r, func() (local, error) {
		services, err := keep.Only(each(sift(s, r, s.deps.Registrations.Instances(), r.readsInstance), s.shapeAgentService))
		if err != nil {
			return local{}, err
		}
		out := make(map[string]*api.AgentService, len(services))
		for _, service := range services {
			out[service.ID] = service
		}
		return hashed(out)
	})
}

// agentService shows one instance. It waits with ?hash, and also ends when the instance is gone.
func (s *Server) agentService(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	return s.byHash(r, func() (local, error) {
		i := s.registered(id)
		if i == nil {
			return local{}, failf(http.StatusNotFound, "unknown service ID: %.100s", id)
		}
		if err := s.refused(r, r.readsInstance(i)); err != nil {
			return local{}, err
		}
		service := s.shapeAgentService(i)
		hash, err := contentHash(service)
		service.ContentHash = hash
		return local{service, hash}, err
	})
}

// registered returns the instance with an id, or nil.
func (s *Server) registered(id string) *catalog.Instance {
	for _, i := range s.deps.Registrations.Instances() {
		if i.ID == id {
			return i
		}
	}
	return nil
}
