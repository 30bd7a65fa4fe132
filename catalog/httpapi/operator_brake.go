package httpapi

import (
	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

// ShapeBrake makes a row what clients see of it.
func ShapeBrake(b *catalog.Brake) *api.Brake {
	return &api.Brake{Service: b.Service, Index: b.Index, Percent: b.Percent, Failed: b.Failed, Of: b.Of, Lifted: b.Lifted}
}

// brakes lists the services that are braked.
func (s *Server) brakes(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		rows, mark := snap.Brakes()
		return found{mark: mark, value: each(rows, ShapeBrake)}, nil
	})
}

// liftBrake has answers leave out the failing instances of ?service.
func (s *Server) liftBrake(r *request) (answer, error) {
	service := r.query.Get("service")
	if service == "" {
		return answer{}, catalog.Errorf(catalog.Invalid, "service: say which service, such as service=web")
	}
	return s.decide(r, &command.LiftBrake{Service: service})
}
