package httpapi

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

func (s *Server) preparedRoutes() []route {
	return []route{
		// Client agents have no tokens to show, so reads go to a server even with ?stale.
		{template: "/v1/query", place: ofServers, methods: map[string]method{
			http.MethodGet: {perObject, s.getPreparedQueries}, http.MethodPost: {perObject, s.createPreparedQuery},
		}},
		{template: "/v1/query/{id}", place: ofServers, methods: map[string]method{
			http.MethodGet: {perObject, s.getPreparedQuery}, http.MethodPut: {perObject, s.updatePreparedQuery}, http.MethodDelete: {perObject, s.deletePreparedQuery},
		}},
		{template: "/v1/query/{id}/execute", place: ofAgent, methods: get(perObject, s.executePreparedQuery)},
		{template: "/v1/query/{id}/explain", place: ofAgent, methods: get(perObject, s.explainPreparedQuery)},
	}
}

// errNoPreparedQuery is what Consul says of a query that is not there.
var errNoPreparedQuery = failf(http.StatusNotFound, "Query not found")

func (s *Server) getPreparedQueries(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		all, mark := snap.PreparedQueries()
		return found{value: each(all, r.shapePrepared), mark: mark}, nil
	})
}

// getPreparedQuery answers with a list of one query.
func (s *Server) getPreparedQuery(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		q, mark := snap.PreparedQuery(id)
		if q == nil {
			return found{}, s.whyNoQuery(r, id)
		}
		return found{value: []*api.PreparedQuery{r.shapePrepared(q)}, mark: mark}, nil
	})
}

// whyNoQuery says why the caller does not find a query by its ID: it may not read it, or there is none.
func (s *Server) whyNoQuery(r *request, id string) error {
	if q, _ := s.deps.State.Snapshot().PreparedQuery(id); q != nil {
		if err := r.may(acl.Query, acl.Read, q.Name); err != nil {
			return err
		}
	}
	return errNoPreparedQuery
}

func (s *Server) createPreparedQuery(r *request) (answer, error) {
	id := state.QueryID(uuid.NewString(), r.who.AccessorID)
	if err := s.setPreparedQuery(r, id, false); err != nil {
		return answer{}, err
	}
	return reply(struct{ ID string }{id}), nil
}

// updatePreparedQuery answers with an empty body, as Consul does.
func (s *Server) updatePreparedQuery(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	return answer{}, s.setPreparedQuery(r, id, true)
}

// setPreparedQuery makes a query of the body, or puts it in the place of another.
func (s *Server) setPreparedQuery(r *request, id string, update bool) error {
	if len(r.body) == 0 {
		return catalog.Errorf(catalog.Invalid, "body: is missing; a query is an object with a Service")
	}
	var body preparedBody
	if err := r.decode(&body); err != nil {
		return err
	}
	switch {
	case !update && body.ID != "":
		return catalog.Errorf(catalog.Invalid, "ID: must be empty; a new query is given one")
	case update && body.ID != "" && !catalog.EqualFold(body.ID, id):
		return catalog.Errorf(catalog.Invalid, "ID: %.40q is not the %.40q of the path", body.ID, id)
	}
	q, err := body.query(id)
	if err != nil {
		return err
	}
	if r.who.asked {
		ctx, cancel := context.WithTimeout(r.Context(), s.hold()) // includes the wait for the lock
		defer cancel()
		r.Request = r.WithContext(ctx)
		s.queryQuota.Lock()
		defer s.queryQuota.Unlock()
	}
	_, err = s.apply(r, &command.SetPreparedQuery{Query: *q, Update: update})
	return failed(err)
}

func (s *Server) deletePreparedQuery(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	_, err = s.apply(r, &command.DeletePreparedQuery{ID: id})
	return answer{}, failed(err)
}
