package httpapi

import (
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

// datacenterRoutes are the paths about all datacenters.
func (s *Server) datacenterRoutes() []route {
	return []route{
		{template: "/v1/operator/datacenters", place: byServer, methods: get(readsCluster, s.listDatacenters)},
		{template: "/v1/operator/datacenter", place: byServer, methods: map[string]method{http.MethodDelete: {changesCluster, s.removeDatacenter}}},
		{template: "/v1/operator/datacenter/maintenance", place: byServer, methods: put(changesCluster, s.setDatacenterMaintenance)},
	}
}

// listDatacenters lists this datacenter and then the others, in the order of failover.
func (s *Server) listDatacenters(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		agreed, mark := snap.Datacenters()
		names := []string{s.cfg.Datacenter}
		if s.deps.Datacenters != nil {
			names = s.deps.Datacenters()
		}
		out := make([]api.Datacenter, len(names))
		for i, name := range names {
			out[i] = s.datacenter(name, agreed)
		}
		return found{value: out, mark: mark}, nil
	})
}

func (s *Server) datacenter(name string, agreed *catalog.Datacenters) api.Datacenter {
	d := api.Datacenter{Name: name, Others: []api.OtherServer{}}
	d.MaintenanceReason, d.Maintenance = agreed.StoppedFor(name)
	if s.ownDatacenter(name) {
		return d
	}
	if s.deps.Copy != nil {
		held := s.deps.Copy(name)
		if held.Fitness == catalog.FailoverStopped && !d.Maintenance { // it says so itself
			d.Maintenance, d.MaintenanceReason = true, held.Reason
		}
		if d.Lost = held.Missing || held.Old; !held.Missing {
			d.Age = held.Age.Round(time.Millisecond).String()
		}
		if held.Old {
			since := time.Now().Add(-held.Age).UTC().Round(time.Second)
			d.LostSince = &since
		}
	}
	k := agreed.Find(name)
	if k == nil {
		return d
	}
	d.Servers = k.Servers
	if k.RTT > 0 {
		d.RTT = k.RTT.String()
	}
	if k.Lineage != (catalog.Lineage{}) {
		d.History = k.Lineage.String()[:8]
	}
	for _, o := range k.Others {
		d.Others = append(d.Others, api.OtherServer{Name: o.Name, History: o.Lineage.String()[:8], Leader: o.Leader})
	}
	return d
}

// namedDatacenter returns the datacenter that ?name means.
func (s *Server) namedDatacenter(r *request) (string, error) {
	name := r.query.Get("name")
	if name == "" {
		return "", catalog.Errorf(catalog.Invalid, "name: say which datacenter, such as name=dc2")
	}
	agreed, _ := s.deps.State.Snapshot().Datacenters()
	switch {
	case agreed == nil:
		return "", catalog.Errorf(catalog.Conflict, "all servers of this datacenter must run this version of muster and have a leader")
	case !s.ownDatacenter(name) && agreed.Find(name) == nil:
		return "", catalog.Errorf(catalog.NotFound, "no datacenter %.80q", name)
	}
	return name, nil
}

// setDatacenterMaintenance takes the datacenter of ?name out of failover, or with ?enable=false puts it back.
func (s *Server) setDatacenterMaintenance(r *request) (answer, error) {
	if r.query.Get("enable") == "" {
		return answer{}, catalog.Errorf(catalog.Invalid, "enable: set enable=true or enable=false")
	}
	on, err := r.flag("enable")
	if err != nil {
		return answer{}, err
	}
	name, err := s.namedDatacenter(r)
	if err != nil {
		return answer{}, err
	}
	return s.decide(r, &command.SetFailover{Datacenter: name, Stopped: on, Reason: r.query.Get("reason")})
}

// removeDatacenter forgets the datacenter of ?name, which has no server alive.
func (s *Server) removeDatacenter(r *request) (answer, error) {
	name, err := s.namedDatacenter(r)
	if err != nil {
		return answer{}, err
	}
	if s.ownDatacenter(name) || s.deps.Remove == nil {
		return answer{}, catalog.Errorf(catalog.Invalid, "name: %q is the datacenter of this agent", name)
	}
	return answer{}, s.deps.Remove(r.Context(), name)
}
