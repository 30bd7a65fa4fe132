package httpapi

import (
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
)

// agentChecks maps the id of each registered check to it and its last verdict. It waits with ?hash.
func (s *Server) agentChecks(r *request) (answer, error) {
	keep, err := filter.New(r.query.Get("filter"), sampleCheck)
	if err != nil {
		return answer{}, err
	}
	return s.byHash(r, func() (local, error) {
		checks, err := keep.Only(each(sift(s, r, s.deps.Registrations.Checks(), r.readsCheck), shapeCheck))
		if err != nil {
			return local{}, err
		}
		out := make(map[string]*api.HealthCheck, len(checks))
		for _, check := range checks {
			out[check.CheckID] = check
		}
		return hashed(out)
	})
}
