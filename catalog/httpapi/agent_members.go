package httpapi

import (
	"maps"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/filter"
)

// allSegments is what Consul's clients call the agents of all network segments, of which there are none.
const allSegments = "_all"

// shapeMember gives a member the tags that every agent of Consul has.
func (s *Server) shapeMember(m Member) api.AgentMember {
	tags := maps.Clone(nonNilMap(m.Tags))
	tags["segment"] = ""
	if m.Version != "" {
		tags["build"], tags[api.TagVersion] = s.toldVersion(m.Version)+":"+m.Version, m.Version
	}
	return api.AgentMember{
		Name: m.Name, Addr: m.Address, Port: m.Port, Tags: tags, Status: int(m.Status),
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2,
		DelegateMin: 2, DelegateMax: 5, DelegateCur: 4,
	}
}

func sampleMember() api.AgentMember { return api.AgentMember{Tags: map[string]string{}} }

// agentMembers lists the agents of this datacenter, with ?wan the servers of all
// of them under the names they go by there.
func (s *Server) agentMembers(r *request) (answer, error) {
	wan, err := r.flag("wan")
	if err != nil {
		return answer{}, err
	}
	if segment := r.query.Get("segment"); segment != "" && segment != allSegments {
		return answer{}, catalog.Errorf(catalog.Invalid, "segment: %.40q does not exist; there are no segments", segment)
	}
	keep, err := filter.New(r.query.Get("filter"), sampleMember)
	if err != nil {
		return answer{}, err
	}
	known, err := s.deps.Agent.Members(wan)
	if err != nil {
		return answer{}, err
	}
	known = sift(s, r, known, func(m Member) error {
		node := m.Name
		if wan {
			node = strings.TrimSuffix(node, "."+m.Tags["dc"])
		}
		return r.may(acl.Node, acl.Read, node)
	})
	members, err := keep.Only(each(known, s.shapeMember))
	return reply(members), err
}
