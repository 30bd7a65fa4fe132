package httpapi

import (
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

func (s *Server) agentNodeMaintenance(r *request) (answer, error) {
	return s.setMaintenance(r, "")
}

func (s *Server) agentServiceMaintenance(r *request) (answer, error) {
	id, err := r.name("id")
	if err != nil {
		return answer{}, err
	}
	if err := s.changesInstance(r, id); err != nil {
		return answer{}, err
	}
	return s.setMaintenance(r, id)
}

// maxMaintenance is the longest time after which maintenance ends by itself.
const maxMaintenance = 365 * 24 * time.Hour

// setMaintenance reads ?enable, which must be there, ?reason and, how long it is to last, ?expires.
func (s *Server) setMaintenance(r *request, serviceID string) (answer, error) {
	if r.query.Get("enable") == "" {
		return answer{}, catalog.Errorf(catalog.Invalid, "enable: set enable=true or enable=false")
	}
	on, err := r.flag("enable")
	if err != nil {
		return answer{}, err
	}
	var lasts time.Duration
	if text := r.query.Get("expires"); text != "" {
		lasts, err = time.ParseDuration(text)
		switch {
		case err != nil:
			return answer{}, catalog.Errorf(catalog.Invalid, "expires: invalid duration %.40q, write it as 10m", text)
		case lasts < time.Second || lasts > maxMaintenance:
			return answer{}, catalog.Errorf(catalog.Invalid, "expires: %v is outside %v..%v", lasts, time.Second, maxMaintenance)
		case !on:
			return answer{}, catalog.Errorf(catalog.Invalid, "expires: goes with enable=true only")
		}
	}
	return answer{}, s.deps.Registrations.SetMaintenance(serviceID, on, r.query.Get("reason"), lasts)
}

// agentDrain takes the node, or ?service, out of answers for good or until the agent restarts.
func (s *Server) agentDrain(r *request) (answer, error) {
	service := r.query.Get("service")
	if err := s.changesInstance(r, service); err != nil {
		return answer{}, err
	}
	wait, err := s.deps.Registrations.Drain(service, r.query.Get("reason"))
	if err != nil {
		return answer{}, err
	}
	return reply(api.Drained{Wait: wait.String()}), nil
}
