package httpapi

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/state"
)

// ShapeObservers returns who observes a check and what they see, in the order of their
// names; nil where nobody but its owner is to.
func ShapeObservers(snap *state.Snapshot, c *catalog.Check) []api.CheckObserver {
	if c.Definition == nil {
		return nil
	}
	return each(snap.Observations(c.Node, c.ID), func(o *catalog.Observation) api.CheckObserver {
		return api.CheckObserver{
			Node: o.Observer, Status: string(o.Status), Output: o.Output, Dissents: o.Status != "" && o.Status != c.Status,
		}
	})
}

// catalogObservers lists the checks of a node that others than its agent observe, in the order of their ids.
func (s *Server) catalogObservers(r *request) (answer, error) {
	name, err := r.name("node")
	if err != nil {
		return answer{}, err
	}
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		if err := r.may(acl.Node, acl.Read, name); err != nil {
			return found{}, err
		}
		checks := []api.ObservedCheck{}
		for _, c := range snap.ChecksOn(name) {
			if c.Definition == nil {
				continue
			}
			checks = append(checks, api.ObservedCheck{
				Node: c.Node, CheckID: c.ID, Name: c.Name, ServiceID: c.ServiceID, Status: string(c.Status),
				Asked: max(c.Definition.Observers, 1), Observers: ShapeObservers(snap, c),
			})
		}
		return found{value: checks, mark: snap.NodeMark(name)}, nil
	})
}
