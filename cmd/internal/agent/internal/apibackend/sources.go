package apibackend

import (
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/local"
	"muster/catalog/source"
	"muster/cmd/internal/agent/internal/cluster"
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

// List returns the sources of this agent's services, with their sync state.
func (src *Sources) List() []api.AgentSource {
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
