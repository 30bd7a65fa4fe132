package consuldata

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
)

// Snapshot holds the rows of a Consul cluster. The field names of rows are their keys in the file.
type Snapshot struct {
	Index    uint64
	Nodes    []*Node
	Keys     []api.Pair
	Sessions map[string]Session // by ID
	Queries  []Query
	Policies []acl.Policy
	Roles    []acl.Role
	Tokens   []Token

	AuthMethods  []AuthMethod
	BindingRules []acl.BindingRule
	// Others counts the rows that muster has no place for, by a plural such as "intentions".
	Others map[string]int

	nodes map[nodeKey]*Node
}

// Node is a node with its instances and checks.
type Node struct {
	ID, Node, Address, Datacenter string
	PeerName                      string // not empty: it belongs to a peered cluster
	TaggedAddresses, NodeMeta     map[string]string
	Locality                      *catalog.Locality
	Services                      []Service `codec:"-"`
	Checks                        []Check   `codec:"-"`
}

type nodeKey struct{ peer, name string }

// Service is an instance of a service, in a snapshot or a data directory.
type Service struct {
	Kind, ID, Service, Address, SocketPath string
	Tags                                   []string
	Port                                   int
	Ports                                  []catalog.ServicePort
	TaggedAddresses                        map[string]catalog.ServiceAddress
	Meta                                   map[string]string
	Weights                                *catalog.Weights
	EnableTagOverride                      bool
	Locality                               *catalog.Locality
}

// Definition converts the instance. It omits the settings of a proxy.
func (s *Service) Definition() catalog.ServiceDefinition {
	def := catalog.ServiceDefinition{
		ID: s.ID, Name: s.Service, Tags: s.Tags, Address: s.Address, Port: s.Port, Ports: s.Ports, TaggedAddresses: s.TaggedAddresses,
		Meta: s.Meta, EnableTagOverride: s.EnableTagOverride, Locality: s.Locality,
	}
	if s.Weights != nil && *s.Weights != (catalog.Weights{}) {
		def.Weights = s.Weights
	}
	if s.Kind != "" || s.SocketPath != "" {
		def.Mesh = &catalog.Mesh{Kind: s.Kind, SocketPath: s.SocketPath}
	}
	return def
}

// Check is a check in the catalog.
type Check struct {
	CheckID, Name, Status, Notes, Output, ServiceID, Type string
	// Definition has the keys of an external check. Their names are those of muster's fields.
	Definition catalog.CheckDefinition
}

// Session says what happens to the keys that a session holds.
type Session struct {
	ID       string
	Behavior catalog.Behavior
}

// Query is a prepared query.
type Query struct {
	ID, Name, Session, Token string
	Template                 api.QueryTemplate
	DNS                      api.QueryDNS
	Service                  struct {
		Service, Near, Peer, SamenessGroup string
		IgnoreCheckIDs, Tags               []string
		NodeMeta, ServiceMeta              map[string]string
		OnlyPassing, Connect               bool
		Failover                           struct {
			NearestN    int
			Datacenters []string
			Targets     []struct{ Peer, Datacenter string }
		}
	}
}

// Token is a token with its secret.
type Token struct {
	AccessorID, SecretID, Description string
	acl.Grants
	Roles          []acl.Link
	Local          bool
	ExpirationTime *time.Time
	AuthMethod     string // not empty: it comes from a login
	Rules          string // not empty: it has the format from before Consul 1.4
}

// The types of the rows that muster takes.
const (
	catalogRow = 0
	keyRow     = 2
	sessionRow = 3
	queryRow   = 7
	tokenRow   = 17
	policyRow  = 19
	roleRow    = 23
	ruleRow    = 25
	methodRow  = 27
)

// otherRows names the other known types. Rows without a name are Consul's own records, such as tombstones, coordinates,
// indexes and the mesh's CA.
var otherRows = map[byte]string{
	4: "tokens from before Consul 1.4", 12: "intentions", 22: "config entries", 35: "peerings",
	5: "", 6: "", 9: "", 11: "", 13: "", 14: "", 15: "", 16: "", 29: "", 30: "", 31: "", 32: "", 33: "", 34: "", 38: "", 40: "", 42: "",
}

func (s *Snapshot) readRow(kind byte, dec *codec.Decoder) error {
	switch kind {
	case catalogRow:
		return s.readCatalogRow(dec)
	case keyRow:
		return appendRow(dec, &s.Keys)
	case queryRow:
		return appendRow(dec, &s.Queries)
	case tokenRow:
		return appendRow(dec, &s.Tokens)
	case policyRow:
		return appendRow(dec, &s.Policies)
	case roleRow:
		return appendRow(dec, &s.Roles)
	case methodRow:
		return appendRow(dec, &s.AuthMethods)
	case ruleRow:
		return appendRow(dec, &s.BindingRules)
	case sessionRow:
		var session Session
		err := dec.Decode(&session)
		s.Sessions[session.ID] = session
		return err
	}
	if name, known := otherRows[kind]; !known {
		s.Others[fmt.Sprintf("rows of type %d", kind)]++
	} else if name != "" {
		s.Others[name]++
	}
	return dec.Decode(new(codec.Raw))
}

func appendRow[T any](dec *codec.Decoder, to *[]T) error {
	var row T
	err := dec.Decode(&row)
	*to = append(*to, row)
	return err
}

// readCatalogRow reads a node with at most one instance or check. Each of its rows repeats the node.
func (s *Snapshot) readCatalogRow(dec *codec.Decoder) error {
	var row struct {
		nodeFields
		Service *Service
		Check   *Check
	}
	if err := dec.Decode(&row); err != nil {
		return err
	}
	key := nodeKey{row.PeerName, catalog.Fold(row.Node)}
	n := s.nodes[key]
	if n == nil {
		first := Node(row.nodeFields)
		n, s.nodes[key], s.Nodes = &first, &first, append(s.Nodes, &first)
	}
	if row.Service != nil {
		n.Services = append(n.Services, *row.Service)
	}
	if row.Check != nil {
		n.Checks = append(n.Checks, *row.Check)
	}
	return nil
}

// nodeFields embeds a Node without hiding its field of that name.
type nodeFields Node
