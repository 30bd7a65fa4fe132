package httpapi

import (
	"net/http"
	"strings"

	"muster/catalog"
)

// dispatch serves a request by its route's handler, or at the agent that can.
func (s *Server) dispatch(w http.ResponseWriter, r *http.Request, rt *route, args map[string]string) (answer, *request, error) {
	m, err := rt.find(r.Method)
	if err != nil {
		return answer{}, nil, err
	}
	q, err := newRequest(w, r, args)
	if err != nil {
		return answer{}, nil, err
	}
	if err := q.unscoped(); err != nil {
		return answer{}, nil, err
	}
	q.cached = q.asksCached(rt.place)
	q.route, q.need = rt.template, m.permission
	if s.deps.ACL != nil {
		q.who.secret = s.secretOf(q)
		q.who.asked = m.by != byNothing && !s.overControl(r)
		if !s.hasOwnACLs() {
			q.who.asked, q.who.announced = false, q.who.asked && rt.servesCatalog(m)
			s.followMode(q)
		}
	}
	a, passed, err := s.elsewhere(rt.place, q, q.query.Get("dc"))
	if passed || err != nil {
		return a, q, err
	}
	if err := s.identify(q); err != nil {
		if rt.place != ofAgent {
			a, err = s.orCurrent(q, a, err)
		}
		return a, q, err
	}
	if !rt.streams {
		if q.body, err = readBody(w, r); err != nil {
			return answer{}, nil, err
		}
	}
	q.shapes = &s.shapes
	a, err = m.handler(q)
	if q.who.asked && a.waited && a.serve != nil && !a.passed && q.reads() {
		a.serve = s.whilePermitted(q, a.serve)
	}
	if s.asksFromAfar(q) {
		fromAfar(a.json)
	}
	a, err = s.orCurrent(q, a, err)
	return a, q, err
}

// elsewhere passes a request on unless it is to be served here.
func (s *Server) elsewhere(p place, r *request, dc string) (a answer, passed bool, err error) {
	to, there := s.where(p, r, dc)
	if to == here {
		return answer{}, false, nil
	}
	if err := mayPass(r, to, there); err != nil {
		return answer{}, false, err
	}
	return s.passOn(r, to, there), true, nil
}

// elsewhereByBody is elsewhere for writes whose body may name the datacenter.
func (s *Server) elsewhereByBody(p place, r *request, dc string) (a answer, passed bool, err error) {
	if asked := r.query.Get("dc"); dc != "" && asked != "" && !catalog.EqualFold(asked, dc) {
		return answer{}, false, catalog.Errorf(catalog.Invalid, "Datacenter: %.40q is not the %.40q of ?dc", dc, asked)
	}
	return s.elsewhere(p, r, dc)
}

// servesCatalog reports whether a method of a route reads or writes the data of the cluster, and not only this agent's own.
func (rt *route) servesCatalog(m method) bool {
	return rt.place != ofAgent || m.by == byObject && !strings.HasPrefix(rt.template, "/v1/agent/")
}
