package httpapi

import (
	"strings"

	"muster/catalog/api"
)

func (s *Server) agentSelf(*request) (answer, error) {
	self := s.deps.Agent.Self()
	out := api.AgentSelf{
		Config: api.AgentConfig{
			Datacenter: s.cfg.Datacenter, PrimaryDatacenter: s.cfg.Datacenter,
			NodeName: self.Node.Name, NodeID: self.Node.ID, Server: self.Server,
			Version: s.toldVersion(self.Version), MusterVersion: self.Version, Revision: self.Revision, BuildDate: self.BuildDate,
		},
		DebugConfig: nonNilMap(self.Settings),
		Coord:       self.Coord,
		Member:      api.AgentMember{Tags: map[string]string{}},
		Meta:        nonNilMap(self.Node.Meta),
		Stats:       self.Stats,
		Datacenters: self.Datacenters,
	}
	if out.Stats == nil {
		out.Stats = map[string]map[string]string{}
	}
	if build := out.Stats["build"]; build != nil {
		build["version"], build["muster"] = s.toldVersion(self.Version), self.Version
	}
	members, err := s.deps.Agent.Members(false)
	if err != nil {
		return answer{}, err
	}
	for _, m := range members {
		if m.Name == self.Node.Name {
			out.Member = s.shapeMember(m)
		}
	}
	return reply(out), nil
}

func (s *Server) agentVersion(*request) (answer, error) {
	self := s.deps.Agent.Self()
	return reply(api.AgentVersion{SHA: self.Revision, BuildDate: self.BuildDate, HumanVersion: strings.TrimPrefix(s.toldVersion(self.Version), "v"), MusterVersion: self.Version}), nil
}

// toldVersion is what clients are told as the version of an agent; empty where it is not known.
func (s *Server) toldVersion(own string) string {
	if own == "" || s.cfg.ConsulVersion == "" {
		return own
	}
	return s.cfg.ConsulVersion
}
