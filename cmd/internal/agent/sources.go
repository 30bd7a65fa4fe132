package agent

import (
	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/local"
	"muster/metrics"
)

// Of returns the source of an instance. "agent" means a file or the HTTP API of another agent; only that agent knows
// which.
func (a *Agent) sourceOf(i *catalog.Instance) string {
	if s := i.Source(); s != "" {
		return s
	}
	if catalog.EqualFold(i.Node, a.config().NodeName) {
		if s := a.store.Source(i.ID); s != "" {
			return s
		}
	}
	if snap := a.state.Snapshot(); snap.Node(i.Node) != nil && snap.Check(i.Node, catalog.SerfHealth) == nil {
		return local.SourceHTTP // a node without an agent
	}
	return "agent"
}

// List returns the sources of this agent's services, with their sync state.
func (a *Agent) sourcesSeen() []api.AgentSource {
	out := []api.AgentSource{
		{Name: local.SourceFile, Kind: local.SourceFile, Current: true, Since: a.started},
		{Name: local.SourceHTTP, Kind: local.SourceHTTP, Current: true, Since: a.started},
	}
	for _, i := range a.store.Instances() {
		source := a.store.Source(i.ID)
		for n := range out {
			if source == out[n].Kind {
				out[n].Services++
			}
		}
	}
	for _, s := range a.sources.All() {
		out = append(out, api.AgentSource{Name: s.Name, Kind: string(s.Kind), Current: s.Current, Since: s.Since, Error: s.Error, Services: s.Services})
	}
	return out
}

func (a *Agent) measureSources() {
	all := map[string]metrics.SourceReading{}
	for _, s := range a.sourcesSeen() {
		r, more := all[s.Kind]
		all[s.Kind] = metrics.SourceReading{Current: s.Current && (r.Current || !more), Services: r.Services + s.Services}
	}
	a.metrics.Sources.Set(all)
}
