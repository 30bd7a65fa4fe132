package httpapi

import (
	"cmp"
	"maps"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/filter"
)

// allSegments is what Consul's clients call the agents of all network segments, of which there are none.
const allSegments = "_all"

// AgentMember is one agent of the cluster. The protocol numbers are Serf's, which
// clients decode and nobody here speaks; they say "compatible".
type AgentMember struct {
	Name        string
	Addr        string // without port
	Port        uint16 // of gossip
	Tags        map[string]string
	Status      int // see MemberStatus
	ProtocolMin uint8
	ProtocolMax uint8
	ProtocolCur uint8
	DelegateMin uint8
	DelegateMax uint8
	DelegateCur uint8
}

// Tags of members that Consul's agents do not have.
const (
	// TagVersion is the version of the member itself. Its tag "build" begins with the version of Consul that clients are told.
	TagVersion = "muster"
	// TagEncryption is how far a member encrypts gossip: off, accepted, sent or required. Older releases do not tell.
	TagEncryption = "encryption"
	// TagACL is the ACL mode in a member's configuration, such as off or deny. Older releases do not tell.
	TagACL = "acl"
	// TagMismatch is why a failed member that runs and the agent that was asked do not understand each other.
	TagMismatch = "gossip_error"
)

// Version returns the version of the member itself.
func (m AgentMember) Version() string {
	build, _, _ := strings.Cut(m.Tags["build"], ":") // a revision may follow
	return cmp.Or(m.Tags[TagVersion], build)
}

// shapeMember gives a member the tags that every agent of Consul has.
func (s *Server) shapeMember(m Member) AgentMember {
	tags := maps.Clone(nonNilMap(m.Tags))
	tags["segment"] = ""
	if m.Version != "" {
		tags["build"], tags[TagVersion] = s.toldVersion(m.Version)+":"+m.Version, m.Version
	}
	return AgentMember{
		Name: m.Name, Addr: m.Address, Port: m.Port, Tags: tags, Status: int(m.Status),
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2,
		DelegateMin: 2, DelegateMax: 5, DelegateCur: 4,
	}
}

func sampleMember() AgentMember { return AgentMember{Tags: map[string]string{}} }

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
