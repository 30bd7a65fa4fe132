package operator

import (
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

func (h *handlers) datacenterRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/operator/datacenters", endpoint.OnServer, endpoint.Get(endpoint.OperatorRead, h.listDatacenters)),
		endpoint.NewRoute("/v1/operator/datacenter", endpoint.OnServer, endpoint.Delete(endpoint.OperatorWrite, h.removeDatacenter)),
		endpoint.NewRoute("/v1/operator/datacenter/maintenance", endpoint.OnServer, endpoint.Put(endpoint.OperatorWrite, h.setDatacenterMaintenance)),
	}
}

// listDatacenters lists this datacenter and then the others, in failover order.
func (h *handlers) listDatacenters(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		known, index := snap.Datacenters()
		names := h.Datacenters.Nearest()
		out := make([]api.Datacenter, len(names))
		for i, name := range names {
			out[i] = h.datacenter(r, name, known)
		}
		return endpoint.Result{Value: out, Index: index}, nil
	})
}

func (h *handlers) datacenter(r *endpoint.Request, name string, known *catalog.Datacenters) api.Datacenter {
	d := api.Datacenter{Name: name, Others: []api.OtherServer{}}
	d.MaintenanceReason, d.Maintenance = known.StoppedFor(name)
	if r.IsLocalDatacenter(name) {
		return d
	}
	replica := h.Datacenters.Freshness(name)
	if replica.FailoverStatus == catalog.FailoverStopped && !d.Maintenance { // that datacenter has taken itself out of failover
		d.Maintenance, d.MaintenanceReason = true, replica.Reason
	}
	if d.Lost = replica.Missing || replica.Old; !replica.Missing {
		d.Age = replica.Age.Round(time.Millisecond).String()
	}
	if replica.Old {
		since := time.Now().Add(-replica.Age).UTC().Round(time.Second)
		d.LostSince = &since
	}
	k := known.Find(name)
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

// namedDatacenter returns ?name, if it is a known datacenter.
func (h *handlers) namedDatacenter(r *endpoint.Request) (string, error) {
	name := r.Query.Get("name")
	if name == "" {
		return "", catalog.Errorf(catalog.Invalid, "name: say which datacenter, such as name=dc2")
	}

	snap, err := r.FreshSnapshot()
	if err != nil {
		return "", err
	}

	known, _ := snap.Datacenters()
	switch {
	case known == nil:
		return "", catalog.Errorf(catalog.Conflict, "all servers of this datacenter must run this version of muster and have a leader")
	case !r.IsLocalDatacenter(name) && known.Find(name) == nil:
		return "", catalog.Errorf(catalog.NotFound, "no datacenter %.80q", name)
	}
	return name, nil
}

// setDatacenterMaintenance takes the datacenter ?name out of failover, or with ?enable=false puts it back.
func (h *handlers) setDatacenterMaintenance(r *endpoint.Request) (endpoint.Response, error) {
	if r.Query.Get("enable") == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "enable: set enable=true or enable=false")
	}
	on, err := r.Flag("enable")
	if err != nil {
		return endpoint.Response{}, err
	}
	name, err := h.namedDatacenter(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.ApplyAndReply(&command.SetFailover{Datacenter: name, Stopped: on, Reason: r.Query.Get("reason")})
}

// removeDatacenter forgets the datacenter ?name. None of its servers may be alive.
func (h *handlers) removeDatacenter(r *endpoint.Request) (endpoint.Response, error) {
	name, err := h.namedDatacenter(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	if r.IsLocalDatacenter(name) {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "name: %q is the datacenter of this agent", name)
	}
	return endpoint.Response{}, h.Datacenters.Remove(r.Context(), name)
}

// meshKinds are the kinds of instances that Consul counts separately.
var meshKinds = [...]string{"api-gateway", "connect-native", "connect-proxy", "ingress-gateway", "mesh-gateway", "terminating-gateway"}

// usage counts this datacenter, or with ?global all known ones. Other datacenters are counted from this server's
// replicas, and a missing replica is an error.
func (h *handlers) usage(r *endpoint.Request) (endpoint.Response, error) {
	global, err := r.Flag("global")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		all := map[string]api.DatacenterUsage{h.Datacenter: usageOf(snap)}
		if global {
			if err := h.addRemoteUsage(r, all); err != nil {
				return endpoint.Result{}, err
			}
		}
		nodes := snap.NodesIndex()
		return endpoint.Result{Value: api.Usage{Usage: all}, Index: snap.InstancesIndex(), AlsoIndex: nodes}, nil
	})
}

// addRemoteUsage adds the other datacenters.
func (h *handlers) addRemoteUsage(r *endpoint.Request, all map[string]api.DatacenterUsage) error {
	for _, dc := range h.Datacenters.Nearest() {
		if r.IsLocalDatacenter(dc) {
			continue
		}
		snap, err := h.Datacenters.Snapshot(dc)
		if err != nil {
			return err
		}
		all[dc] = usageOf(snap)
	}
	return nil
}

func usageOf(snap *state.Snapshot) api.DatacenterUsage {
	counts := snap.Counts()
	u := api.DatacenterUsage{Nodes: counts.Nodes, ServiceInstances: counts.Instances, ConnectServiceInstances: map[string]int{}}
	for _, kind := range meshKinds {
		u.ConnectServiceInstances[kind] = 0
	}
	names := map[string]bool{}
	for i := range snap.Instances {
		names[catalog.Fold(i.Name)] = true
		if i.Name != catalog.ServersService {
			u.BillableServiceInstances++
		}
	}
	u.Services = len(names)
	return u
}

// brakes lists the services whose brake is engaged.
func (h *handlers) brakes(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		rows, index := snap.Brakes()
		return endpoint.Result{Index: index, Value: convert.Each(rows, convert.Brake)}, nil
	})
}

// liftBrake lifts the brake of ?service, so that answers omit its failing instances.
func (h *handlers) liftBrake(r *endpoint.Request) (endpoint.Response, error) {
	service := r.Query.Get("service")
	if service == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "service: say which service, such as service=web")
	}
	return r.ApplyAndReply(&command.LiftBrake{Service: service})
}
