package agent

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/host"
	"github.com/shirou/gopsutil/v4/mem"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/filter"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/stats"
)

func (h *handlers) agentSelf(r *endpoint.Request) (endpoint.Response, error) {
	self := h.Agent.Self()
	hideUnreadableNames(r, self.Stats)
	out := api.AgentSelf{
		Config: api.AgentConfig{
			Datacenter: h.Datacenter, PrimaryDatacenter: h.Datacenter,
			NodeName: self.Node.Name, NodeID: self.Node.ID, Server: self.Server,
			Version: convert.Version(h.ConsulVersion, self.Version), MusterVersion: self.Version, Revision: self.Revision, BuildDate: self.BuildDate,
		},
		DebugConfig: convert.NonNilMap(self.Settings),
		Coord:       self.Coord,
		Member:      api.AgentMember{Tags: map[string]string{}},
		Meta:        convert.NonNilMap(self.Node.Meta),
		Stats:       self.Stats,
		Datacenters: self.Datacenters,
	}
	if out.Stats == nil {
		out.Stats = map[string]map[string]string{}
	}
	if self.Stats.Has(stats.BuildGroup) {
		self.Stats.SetText(stats.Version, convert.Version(h.ConsulVersion, self.Version))
		self.Stats.SetText(stats.MusterVersion, self.Version)
	}
	members, err := h.Agent.Members(false)
	if err != nil {
		return endpoint.Response{}, err
	}
	for _, m := range members {
		if m.Name == self.Node.Name {
			out.Member = h.completeMember(m)
		}
	}
	return endpoint.JSON(out), nil
}

// hideUnreadableNames removes the names that the figures have from the catalog, unless the caller may read them there.
func hideUnreadableNames(r *endpoint.Request, figures stats.Values) {
	if r.Check(acl.Service, acl.Read, figures.Text(stats.FullestService)) != nil {
		figures.Delete(stats.FullestService)
	}
	if r.Check(acl.Node, acl.Read, figures.Text(stats.FullestNode)) != nil {
		figures.Delete(stats.FullestNode)
	}
}

func (h *handlers) agentVersion(*endpoint.Request) (endpoint.Response, error) {
	self := h.Agent.Self()
	return endpoint.JSON(api.AgentVersion{SHA: self.Revision, BuildDate: self.BuildDate, HumanVersion: strings.TrimPrefix(convert.Version(h.ConsulVersion, self.Version), "v"), MusterVersion: self.Version}), nil
}

// allSegments is Consul's name for all network segments. muster has no segments.
const allSegments = "_all"

// completeMember adds the versions and tags that every Consul agent has.
func (h *handlers) completeMember(m api.AgentMember) api.AgentMember {
	tags := maps.Clone(convert.NonNilMap(m.Tags))
	tags["segment"] = ""
	if v := tags[api.TagVersion]; v != "" {
		tags["build"] = convert.Version(h.ConsulVersion, v) + ":" + v
	}
	m.Tags = tags
	m.ProtocolMin, m.ProtocolMax, m.ProtocolCur = 1, 5, 2
	m.DelegateMin, m.DelegateMax, m.DelegateCur = 2, 5, 4
	return m
}

func sampleMember() api.AgentMember { return api.AgentMember{Tags: map[string]string{}} }

// agentMembers lists the agents of this datacenter, or with ?wan the servers of all datacenters.
func (h *handlers) agentMembers(r *endpoint.Request) (endpoint.Response, error) {
	wan, err := r.Flag("wan")
	if err != nil {
		return endpoint.Response{}, err
	}
	if segment := r.Query.Get("segment"); segment != "" && segment != allSegments {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "segment: %.40q does not exist; there are no segments", segment)
	}
	rowFilter, err := filter.New(r.Query.Get("filter"), sampleMember)
	if err != nil {
		return endpoint.Response{}, err
	}
	known, err := h.Agent.Members(wan)
	if err != nil {
		return endpoint.Response{}, err
	}
	known = endpoint.Readable(r, known, func(m api.AgentMember) error {
		node := m.Name
		if wan {
			node = strings.TrimSuffix(node, "."+m.Tags["dc"])
		}
		return r.Check(acl.Node, acl.Read, node)
	})
	members, err := rowFilter.Only(convert.Each(known, h.completeMember))
	return endpoint.JSON(members), err
}

func (h *handlers) agentHost(r *endpoint.Request) (endpoint.Response, error) {
	out := api.AgentHost{CollectionTime: time.Now().UnixNano(), Errors: []string{}}
	note := func(what string, err error) {
		if err != nil {
			out.Errors = append(out.Errors, fmt.Sprintf("%s: %v", what, err))
		}
	}
	var err error
	out.Memory, err = mem.VirtualMemoryWithContext(r.Context())
	note("memory", err)
	out.CPU, err = cpu.InfoWithContext(r.Context())
	note("cpu", err)
	out.Host, err = host.InfoWithContext(r.Context())
	note("host", err)
	out.Disk, err = disk.UsageWithContext(r.Context(), "/")
	note("disk", err)
	return endpoint.JSON(out), nil
}

// agentSources lists where this agent's services come from.
func (h *handlers) agentSources(*endpoint.Request) (endpoint.Response, error) {
	sources := []api.AgentSource{}
	if h.Sources != nil {
		sources = append(sources, h.Sources.List()...)
	}
	return endpoint.JSON(sources), nil
}

// agentReload reloads the configuration and responds with a summary of the changes, and a line for each warning.
// Mistakes get a line each only with ?lines, because other errors of the API have one line.
func (h *handlers) agentReload(r *endpoint.Request) (endpoint.Response, error) {
	changed, err := h.Agent.Reload(r.Context())
	if err != nil && r.Has("lines") && catalog.CodeOf(err) == catalog.Invalid {
		lines := convert.Each(strings.Split(err.Error(), "\n"), endpoint.OneLine)
		return endpoint.Response{}, endpoint.Errorf(catalog.Invalid.HTTPStatus(), "%s", strings.Join(lines, "\n"))
	}
	if err != nil {
		return endpoint.Response{}, err
	}

	const warning = "\nWarning: "
	return endpoint.Text(strings.Join(convert.Each(strings.Split(changed, warning), endpoint.OneLine), warning)), nil
}

func (h *handlers) agentLeave(r *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{}, h.Agent.Leave(r.Context())
}

// agentJoin joins a cluster, or with ?wan another datacenter.
func (h *handlers) agentJoin(r *endpoint.Request) (endpoint.Response, error) {
	address, err := r.PathName("address")
	if err != nil {
		return endpoint.Response{}, err
	}
	wan, err := r.Flag("wan")
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.Agent.Join(r.Context(), address, wan)
}

// agentForceLeave marks a failed member as left, or with ?prune removes it at once.
func (h *handlers) agentForceLeave(r *endpoint.Request) (endpoint.Response, error) {
	name, err := r.PathName("node")
	if err != nil {
		return endpoint.Response{}, err
	}
	prune, err := r.Flag("prune")
	if err != nil {
		return endpoint.Response{}, err
	}
	wan, err := r.Flag("wan")
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.Agent.ForceLeave(r.Context(), name, prune, wan)
}
