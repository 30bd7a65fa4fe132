package httpapi

import (
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
)

// ShapeTransitions returns transitions in the form of the API, oldest first, never nil.
func ShapeTransitions(history []catalog.Transition) []api.CheckTransition {
	return each(history, func(t catalog.Transition) api.CheckTransition {
		return api.CheckTransition{At: t.At, From: string(t.From), To: string(t.To), Reason: t.Reason}
	})
}

func shapeStanding(c *catalog.Check, s *catalog.CheckState, next, now time.Time) api.CheckStanding {
	out := api.CheckStanding{
		CheckID: c.ID, Name: c.Name, Type: c.Type, ServiceID: c.ServiceID, ServiceName: c.ServiceName,
		Status: string(s.Status), Since: s.Since, OrBefore: s.OrBefore, Age: forPeople(now.Sub(s.Since)),
		Output: s.Output, Notes: c.Notes, Interval: c.Interval, Listener: string(s.Listener),
	}
	if !next.IsZero() {
		out.Next, out.NextIn = &next, forPeople(next.Sub(now))
	}
	for _, t := range s.Transitions {
		if now.Sub(t.At) < time.Hour {
			out.LastHour++
		}
	}
	return out
}

// forPeople rounds a duration to what is worth reading; one below zero is 0.
func forPeople(d time.Duration) string {
	unit := time.Second
	if d < 10*time.Second {
		unit = 10 * time.Millisecond
	}
	return max(d, 0).Round(unit).String()
}

func sampleStanding() api.CheckStanding { return api.CheckStanding{Next: &time.Time{}} }

// agentStandings lists the checks of this agent in the order of their ids.
func (s *Server) agentStandings(r *request) (answer, error) {
	keep, err := filter.New(r.query.Get("filter"), sampleStanding)
	if err != nil {
		return answer{}, err
	}
	all := []api.CheckStanding{}
	now := time.Now()
	for _, c := range sift(s, r, s.deps.Registrations.Checks(), r.readsCheck) {
		if standing, ok := s.deps.Registrations.Standing(c.ID); ok { // else it went meanwhile
			all = append(all, shapeStanding(c, &standing, s.deps.Registrations.Next(c.ID), now))
		}
	}
	checks, err := keep.Only(all)
	return reply(checks), err
}

// agentCheckHistory lists the last changes of a check's status, oldest first: of a check of this agent or, with
// ?node, of one on another node, as this agent saw them that observes it.
func (s *Server) agentCheckHistory(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	standing, ok := s.deps.Registrations.Standing(id)
	node := r.query.Get("node")
	elsewhere := node != "" && !catalog.EqualFold(node, s.cfg.Node)
	check := s.registeredCheck(id)
	if elsewhere {
		check = s.deps.State.Snapshot().Check(node, id)
	}
	if check != nil {
		if err := s.refused(r, r.readsCheck(check)); err != nil {
			return answer{}, err
		}
	}
	switch {
	case elsewhere:
		if standing, ok = s.deps.Registrations.Observed(node, id); !ok {
			return answer{}, failf(http.StatusNotFound, "this agent does not observe a check with id %.100q on node %.100q; /v1/catalog/observers/NODE tells who does", id, node)
		}
	case !ok:
		return answer{}, failf(http.StatusNotFound, "this agent has no check with id %.100q", id)
	}
	return reply(ShapeTransitions(standing.Transitions)), nil
}
