package apibackend

import (
	"cmp"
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
			continue
		}
		if s.Current || s.Error == "" {
			s.Error = c.Lapse
		}
		s.Current, s.Since = false, cmp.Or(c.Confirmed, s.Since)
	}
	return out
}

// outdated returns a warning for each Kubernetes cluster that has one of the candidates, and that nobody keeps current.
func (src *Sources) outdated(candidates []*resolve.Considered) (warnings []string) {
	snap, now, seen := src.Node.State.Snapshot(), time.Now(), map[string]bool{}
	for _, c := range candidates {
		if seen[c.Node.Name] || c.Node.Datacenter != src.Node.Config().Datacenter {
			continue
		}
		seen[c.Node.Name] = true
		if cluster, is := kubernetes.ClusterOn(snap, c.Node, now); is && cluster.Lapse != "" {
			warnings = append(warnings, cluster.Warning(now))
		}
	}
	return warnings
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
