package apibackend

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/local"
	"muster/catalog/source"
	"muster/catalog/source/kubernetes"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/dns/resolve"
)

// Sources tells where services come from: files, the HTTP API or external systems.
type Sources struct {
	Node     *cluster.Node
	Store    *local.Store
	External *source.Set
	Started  time.Time
}

// Of returns the source of an instance. "agent" means a file or the HTTP API of another agent; only that agent knows
// which.
func (src *Sources) Of(i *catalog.Instance) string {
	if s := i.Source(); s != "" {
		return s
	}
	if catalog.EqualFold(i.Node, src.Node.Config().NodeName) {
		if s := src.Store.Source(i.ID); s != "" {
			return s
		}
	}
	if snap := src.Node.State.Snapshot(); snap.Node(i.Node) != nil && snap.Check(i.Node, catalog.SerfHealth) == nil {
		return local.SourceHTTP // a node without an agent
	}
	return "agent"
}

// List returns the sources of this agent, and the Kubernetes clusters that any agent copies. A cluster that nobody keeps
// current has the time at which it last was.
func (src *Sources) List() []api.AgentSource {
	out, snap := src.own(), src.Node.State.Snapshot()
	for _, c := range kubernetes.Clusters(snap, time.Now()) {
		at := slices.IndexFunc(out, func(s api.AgentSource) bool { return s.Kind == kubernetes.Kind && s.Name == c.Name })
		if at < 0 {
			at, out = len(out), append(out, api.AgentSource{Name: c.Name, Kind: kubernetes.Kind, Current: true, Since: src.Started})
		}
		s := &out[at]
		s.Services = len(snap.InstancesOn(c.Node))
		if c.Lapse == "" {
			if s.Current && len(c.Refused) > 0 {
				first := slices.MinFunc(c.Refused, func(a, b kubernetes.Refusal) int { return a.Since.Compare(b.Since) })
				s.Current, s.Since, s.Error = false, first.Since, c.Refused.String()
			}
			continue
		}
		if s.Current || s.Error == "" {
			s.Error = c.Lapse
		}
		s.Current, s.Since = false, cmp.Or(c.Confirmed, s.Since)
	}
	return out
}

// explainClusters adds what the Kubernetes clusters have to do with a name: the refusals of its service, and a warning
// for each cluster that nobody keeps current. That is a cluster with one of the candidates, or any if a service has none.
func explainClusters(clusters []kubernetes.Cluster, datacenter string, s *resolve.Step, out *api.ExplainedName) {
	local := s.Service != "" && (s.Datacenter == "" || catalog.EqualFold(s.Datacenter, datacenter))
	for _, cluster := range clusters {
		isOn := func(c *resolve.Considered) bool {
			return c.Node.Name == cluster.Node && c.Node.Datacenter == datacenter
		}
		if cluster.Lapse != "" && (local && len(s.Considered) == 0 || slices.ContainsFunc(s.Considered, isOn)) {
			out.Outdated = append(out.Outdated, cluster.Warning(time.Now()))
		}
		for _, r := range cluster.Refused {
			if local && catalog.EqualFold(r.Name, s.Service) {
				out.Refused = append(out.Refused, fmt.Sprintf("the copy of the Kubernetes cluster %s %s", cluster.Name, r))
			}
		}
	}
}

// own returns the sources that this agent runs, with their sync state.
func (src *Sources) own() []api.AgentSource {
	out := []api.AgentSource{
		{Name: local.SourceFile, Kind: local.SourceFile, Current: true, Since: src.Started},
		{Name: local.SourceHTTP, Kind: local.SourceHTTP, Current: true, Since: src.Started},
	}
	for _, i := range src.Store.Instances() {
		source := src.Store.Source(i.ID)
		for n := range out {
			if source == out[n].Kind {
				out[n].Services++
			}
		}
	}
	for _, s := range src.External.Statuses() {
		out = append(out, api.AgentSource{Name: s.Name, Kind: s.Kind, Current: s.Current, Since: s.Since, Error: s.Error, Services: s.Services})
	}
	return out
}
