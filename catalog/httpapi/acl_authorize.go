package httpapi

import (
	"net/http"

	"muster/catalog"
	"muster/catalog/acl"
)

// accessQuestion asks whether the token of a request has a level of access to an object. The keys are Consul's.
type accessQuestion struct {
	Resource string
	Access   string
	Segment  string `json:",omitempty"` // the object's name
}

type accessAnswer struct {
	accessQuestion
	Allow bool
}

var (
	askedResources = byNames(acl.ACL, acl.Agent, acl.Event, acl.Key, acl.Keyring, acl.Node, acl.Operator, acl.Query, acl.Service, acl.Session)
	askedLevels    = byNames(acl.Read, acl.List, acl.Write)
)

// authorizeRoutes are there with ACLs alone: without them everything is allowed.
func (s *Server) authorizeRoutes() []route {
	if !s.hasOwnACLs() {
		return nil
	}
	return []route{{template: "/v1/internal/acl/authorize", place: ofAgent, methods: map[string]method{http.MethodPost: {withToken, s.authorize}}}}
}

// authorize tells pages what they can offer. Nothing is refused by it, so nothing is logged.
func (s *Server) authorize(r *request) (answer, error) {
	var questions []accessQuestion
	if err := r.decode(&questions); err != nil {
		return answer{}, err
	}
	answers := make([]accessAnswer, 0, len(questions))
	for _, q := range questions {
		of, known := askedResources[q.Resource]
		level, is := askedLevels[q.Access]
		if !known || !is {
			return answer{}, catalog.Errorf(catalog.Invalid, "there is no access %.20q to a %.20q", q.Access, q.Resource)
		}
		allow := r.may(of, level, q.Segment) == nil || s.reportsOnly() && of != acl.ACL
		answers = append(answers, accessAnswer{q, allow})
	}
	return reply(answers), nil
}

// byNames returns values by their names.
func byNames[T interface{ String() string }](values ...T) map[string]T {
	byName := map[string]T{}
	for _, v := range values {
		byName[v.String()] = v
	}
	return byName
}
