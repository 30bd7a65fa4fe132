package apibackend

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/local"
	"muster/catalog/source"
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

// List returns the sources of this agent, and the copies that other agents write. A copy that nobody keeps current has
// the time at which it last was.
func (src *Sources) List() (out []api.AgentSource) {
	all, snap := src.own(), src.Node.State.Snapshot()
	for _, c := range src.External.Copies(snap) {
		at := slices.IndexFunc(all, func(s source.Status) bool { return s.Kind == c.Kind && s.Name == c.Name })
		if at < 0 {
			at = len(all)
			all = append(all, source.Status{Name: c.Name, Kind: c.Kind, Current: true, Since: src.Started})
		}
		all[at].Services = len(snap.InstancesOn(c.Node))
		c.Amend(&all[at])
	}
	for _, s := range all {
		out = append(out, api.AgentSource{
			Name: s.Name, Kind: s.Kind, Current: s.Current, Since: s.Since, Error: s.Error, Services: s.Services,
			PrivatePorts: s.PrivatePorts, Problems: convert.Each(s.Notes, func(n source.Note) string { return n.Text }),
		})
	}
	return out
}

// explainCopies adds what copies have to do with a name: the refusals of its service, and a warning for each copy that
// nobody keeps current. That is a copy with one of the candidates, or any if a service has none.
func explainCopies(copies []source.Copy, datacenter string, s *resolve.Step, out *api.ExplainedName) {
	local := s.Service != "" && (s.Datacenter == "" || catalog.EqualFold(s.Datacenter, datacenter))
	for _, c := range copies {
		isOn := func(i *resolve.Considered) bool { return i.Node.Name == c.Node && i.Node.Datacenter == datacenter }
		if c.Outdated != "" && (local && len(s.Considered) == 0 || slices.ContainsFunc(s.Considered, isOn)) {
			out.Outdated = append(out.Outdated, c.Outdated)
		}
		for _, r := range c.Refused {
			if local && catalog.EqualFold(r.Service, s.Service) {
				out.Refused = append(out.Refused, r.Text)
			}
		}
	}
}

// problemsOf returns what the sources of this agent have to say about a service, which may be empty.
func (src *Sources) problemsOf(service string) (problems []string) {
	concerns := func(name string) bool { return name != "" && catalog.EqualFold(name, service) }
	for _, s := range src.External.Statuses() {
		for _, note := range s.Notes {
			if slices.ContainsFunc(note.Services, concerns) {
				problems = append(problems, note.Text)
			}
		}
	}
	return problems
}

// own returns the sources that this agent runs, with their sync state.
func (src *Sources) own() []source.Status {
	out := []source.Status{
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
	return append(out, src.External.Statuses()...)
}
