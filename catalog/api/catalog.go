package api

import (
	"encoding/json"
	"time"

	"muster/catalog"
)

// Node is a node as catalog and health endpoints show it.
type Node struct {
	ID              string
	Node            string // its name
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *catalog.Locality `json:",omitempty"`
	CreateIndex     uint64
	ModifyIndex     uint64
}

// Weights of an instance, as SRV answers carry them.
type Weights struct{ Passing, Warning int }

// ServiceAddress is an address with a port of its own.
type ServiceAddress struct {
	Address string
	Port    int
}

// ServiceDNS is what the owner of an instance asks of DNS; none when nothing was asked.
type ServiceDNS struct {
	Priority int      // of the SRV record
	TTL      string   `json:",omitempty"` // such as "30s"; empty: as the agent is configured
	ALPN     []string `json:",omitempty"` // protocols, such as "h2"
}

// ServiceGuard is what the owner of an instance wants when checks fail in numbers;
// none when nothing was asked.
type ServiceGuard struct {
	WhenAllCritical string `json:",omitempty"` // "none", "last_passing" or "all"
	BrakePercent    int    `json:",omitempty"`
	BrakeWindow     string `json:",omitempty"` // such as "10s"
	SlowStart       string `json:",omitempty"`
}

// CatalogService is an instance with its node in one flat object.
type CatalogService struct {
	ID                       string // of the node
	Node                     string
	Address                  string
	Datacenter               string
	TaggedAddresses          map[string]string
	NodeMeta                 map[string]string
	ServiceKind              string // of the mesh, like ServiceSocketPath, ServiceProxy and ServiceConnect; see meshBody
	ServiceID                string
	ServiceName              string
	ServiceTags              []string
	ServiceAddress           string
	ServiceTaggedAddresses   map[string]ServiceAddress
	ServiceWeights           Weights
	ServiceMeta              map[string]string
	ServicePort              int
	ServicePorts             []catalog.ServicePort `json:",omitempty"`
	ServiceSocketPath        string
	ServiceEnableTagOverride bool
	ServiceDNS               *ServiceDNS       `json:",omitempty"`
	ServiceLocality          *catalog.Locality `json:",omitempty"`
	ServiceGuard             *ServiceGuard     `json:",omitempty"`
	ServiceProxy             Proxy
	ServiceConnect           Connect
	CreateIndex              uint64
	ModifyIndex              uint64
}

// NodeService is an instance without its node.
type NodeService struct {
	Kind              string `json:",omitempty"` // of the mesh, like SocketPath, Proxy and Connect; see meshBody
	ID                string
	Service           string // its name
	Tags              []string
	Address           string
	TaggedAddresses   map[string]ServiceAddress
	Meta              map[string]string
	Port              int
	Ports             []catalog.ServicePort `json:",omitempty"`
	SocketPath        string                `json:",omitempty"`
	Weights           Weights
	EnableTagOverride bool
	DNS               *ServiceDNS       `json:",omitempty"`
	Locality          *catalog.Locality `json:",omitempty"`
	Guard             *ServiceGuard     `json:",omitempty"`
	Proxy             Proxy
	Connect           Connect
	PeerName          string // always empty
	CreateIndex       uint64
	ModifyIndex       uint64
}

// HealthCheck is a check as catalog and health endpoints show it.
type HealthCheck struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string
	Interval    string
	Timeout     string
	ExposedPort int // always 0
	Definition  CheckDefinition
	CreateIndex uint64
	ModifyIndex uint64
}

// ServiceEntry is an instance with its node and all checks its health depends on.
type ServiceEntry struct {
	Node    *Node
	Service *NodeService
	Checks  []*HealthCheck
}

// CheckDefinition is how a check of the catalog is probed by agents that do not own it, in
// Consul's form with muster's own keys behind. All empty: nobody probes it.
type CheckDefinition struct {
	HTTP                           string              `json:",omitempty"`
	Header                         map[string][]string `json:",omitempty"`
	Method                         string              `json:",omitempty"`
	Body                           string              `json:",omitempty"`
	TLSServerName                  string              `json:",omitempty"`
	TLSSkipVerify                  bool                `json:",omitempty"`
	TCP                            string              `json:",omitempty"`
	TCPUseTLS                      bool                `json:",omitempty"`
	UDP                            string              `json:",omitempty"`
	GRPC                           string              `json:",omitempty"`
	GRPCUseTLS                     bool                `json:",omitempty"`
	Interval                       string              `json:",omitempty"` // a Go duration, like the next two
	Timeout                        string              `json:",omitempty"`
	DeregisterCriticalServiceAfter string              `json:",omitempty"`
	DNS                            string              `json:",omitempty"`
	DNSName                        string              `json:",omitempty"`
	ICMP                           string              `json:",omitempty"`
	Observers                      int                 `json:",omitempty"`
	NotProbed                      string              `json:",omitempty"` // why no agent probes it
}

// NodeServices is a node with its instances by id.
type NodeServices struct {
	Node     *Node
	Services map[string]*NodeService
}

// NodeServiceList is a node with its instances in a list.
type NodeServiceList struct {
	Node     *Node
	Services []*NodeService
}

// NodeInfo is a node with all that is on it.
type NodeInfo struct {
	ID              string
	Node            string // its name
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *catalog.Locality `json:",omitempty"`
	Services        []*NodeService
	Checks          []*HealthCheck // of the node and of all its instances
	CreateIndex     uint64         // of the node alone
	ModifyIndex     uint64
}

// CheckObserver is what one agent sees of a check that others than its owner observe.
type CheckObserver struct {
	Node     string
	Status   string // empty: it abstains, and Output says why
	Output   string
	Dissents bool // it does not see what decided
}

// ObservedCheck is such a check with its observers. muster's own; Consul has nothing like it.
type ObservedCheck struct {
	Node      string
	CheckID   string
	Name      string
	ServiceID string // empty: a check of the node
	Status    string // as its observers decided
	Asked     int    // how many there should be
	Observers []CheckObserver
}

// Proxy is what an instance says of itself as a proxy. Clients decode it without asking.
type Proxy struct {
	Mode        string
	MeshGateway struct{}
	Expose      struct{}
	said        json.RawMessage
}

// MarshalJSON gives back what the owner said.
func (p Proxy) MarshalJSON() ([]byte, error) {
	if p.said != nil {
		return p.said, nil
	}
	type plain Proxy
	return json.Marshal(plain(p))
}

// NewProxy returns a Proxy that encodes as raw. A nil raw gives the zero value.
func NewProxy(raw json.RawMessage) Proxy { return Proxy{said: raw} }

// Connect is the same of its part in the mesh.
type Connect struct{ said json.RawMessage }

// MarshalJSON gives back what the owner said.
func (c Connect) MarshalJSON() ([]byte, error) {
	if c.said != nil {
		return c.said, nil
	}
	return []byte("{}"), nil
}

// NewConnect returns a Connect that encodes as raw. A nil raw gives the zero value.
func NewConnect(raw json.RawMessage) Connect { return Connect{said: raw} }

// CARoots are the certificates that a mesh trusts.
type CARoots struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []CARoot
}

// CARoot is one of them.
type CARoot struct {
	ID, Name string
	RootCert string // PEM
	Active   bool

	CreateIndex, ModifyIndex uint64
}

// CoordinateEntry is where a node, or with the WAN's coordinates a server, is.
type CoordinateEntry struct {
	Node    string
	Segment string // always empty
	Coord   *catalog.Coordinate
}

// RTT estimates a round trip between two places of one kind. It fails if one of them is none.
func (e CoordinateEntry) RTT(o CoordinateEntry) (time.Duration, error) {
	for _, end := range []CoordinateEntry{e, o} {
		if end.Coord == nil {
			return 0, catalog.Errorf(catalog.Invalid, "node %q has no coordinate", end.Node)
		}
		if err := end.Coord.Validate(); err != nil {
			return 0, catalog.Errorf(catalog.Invalid, "node %q: %w", end.Node, err)
		}
	}
	return e.Coord.RTT(o.Coord), nil
}

// CoordinateDatacenter is where the servers of a datacenter are, among all datacenters.
type CoordinateDatacenter struct {
	Datacenter  string
	AreaID      string // always "wan"
	Coordinates []CoordinateEntry
}

// Event is an event as Consul's clients see it.
type Event struct {
	ID            string
	Name          string
	Payload       []byte // in base64; null when there is none
	NodeFilter    string
	ServiceFilter string
	TagFilter     string
	Version       int    // always 1
	LTime         uint64 // raft index at which it was fired; 0 in the answer to who fires it
}

// EventHeartbeat is how often a stream without changes says that it is alive.
const EventHeartbeat = 15 * time.Second

// CatalogChange is one message of the stream: the rows that have changed, as they are now.
// Of a row that is gone its place is told; a node takes all that was on it with it, a service its checks.
type CatalogChange struct {
	Index    uint64 // of the catalog that the rows are of; also the id of the message
	Lineage  string `json:",omitempty"` // names the history that the index is of; empty: it has no name yet
	Nodes    []*Node
	Services []StreamedService
	Checks   []*HealthCheck
	Gone     []GoneRow
}

// StreamedService is an instance and where it is.
type StreamedService struct {
	Node string
	*NodeService
}

// GoneRow is a node, or on it a service or a check.
type GoneRow struct {
	Node      string
	ServiceID string `json:",omitempty"`
	CheckID   string `json:",omitempty"`
}
