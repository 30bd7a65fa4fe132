package api

import (
	"encoding/json"
	"time"

	"muster/catalog"
)

// Node is a node as the catalog and health endpoints return it.
type Node struct {
	ID              string
	Node            string // name
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *catalog.Locality `json:",omitempty"`
	CreateIndex     uint64
	ModifyIndex     uint64
}

// Weights are an instance's weights in SRV answers.
type Weights struct{ Passing, Warning int }

// ServiceAddress is an address with its own port.
type ServiceAddress struct {
	Address string
	Port    int
}

// ServiceDNS holds an instance's DNS settings. It is omitted if there are none.
type ServiceDNS struct {
	Priority int      // of the SRV record
	TTL      string   `json:",omitempty"` // such as "30s"; empty: the agent's configuration applies
	ALPN     []string `json:",omitempty"` // protocols, such as "h2"

	AddressLimit int `json:",omitempty"` // of A records, and of AAAA records, in an answer; 0: none
}

// ServiceGuard holds an instance's settings for mass check failures. It is omitted if there are none.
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
	ServiceKind              string // a mesh field without effect, like ServiceSocketPath, ServiceProxy and ServiceConnect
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
	Kind              string `json:",omitempty"` // a mesh field without effect, like SocketPath, Proxy and Connect
	ID                string
	Service           string // name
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

// HealthCheck is a check as the catalog and health endpoints return it.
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

// ServiceEntry is an instance with its node and all checks that its health depends on.
type ServiceEntry struct {
	Node    *Node
	Service *NodeService
	Checks  []*HealthCheck
}

// CheckDefinition tells other agents how to probe a check in the catalog. Consul's keys come first, then muster's own.
// If all are empty, no agent probes the check.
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
	Interval                       string              `json:",omitempty"` // a Go duration, like the next two fields
	Timeout                        string              `json:",omitempty"`
	DeregisterCriticalServiceAfter string              `json:",omitempty"`
	DNS                            string              `json:",omitempty"`
	DNSName                        string              `json:",omitempty"`
	ICMP                           string              `json:",omitempty"`
	Observers                      int                 `json:",omitempty"`
	NotProbed                      string              `json:",omitempty"` // why no agent probes it

	// A program that reads a check and writes it back would drop each setting that is missing here.
	FollowRedirects        *bool    `json:",omitempty"`
	DisableRedirects       bool     `json:",omitempty"`
	ExpectStatus           string   `json:",omitempty"`
	ExpectBody             string   `json:",omitempty"`
	HTTP2                  bool     `json:",omitempty"`
	Send                   string   `json:",omitempty"` // <hidden> in replies; writing that keeps the text
	Expect                 string   `json:",omitempty"`
	DNSType                string   `json:",omitempty"`
	DNSRcode               string   `json:",omitempty"`
	DNSRecords             []string `json:",omitempty"`
	Hold                   bool     `json:",omitempty"`
	OutputMaxSize          int      `json:",omitempty"`
	SuccessBeforePassing   int      `json:",omitempty"`
	FailuresBeforeWarning  int      `json:",omitempty"`
	FailuresBeforeCritical int      `json:",omitempty"`
	FlapLimit              int      `json:",omitempty"`
	FlapWindow             string   `json:",omitempty"` // a Go duration
}

// NodeServices is a node with its instances by ID.
type NodeServices struct {
	Node     *Node
	Services map[string]*NodeService
}

// NodeServiceList is a node with its instances in a list.
type NodeServiceList struct {
	Node     *Node
	Services []*NodeService
}

// NodeInfo is a node with its instances and checks.
type NodeInfo struct {
	ID              string
	Node            string // name
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *catalog.Locality `json:",omitempty"`
	Services        []*NodeService
	Checks          []*HealthCheck // of the node and all its instances
	CreateIndex     uint64         // of the node row only
	ModifyIndex     uint64
}

// CheckObserver is one observing agent's result for a check.
type CheckObserver struct {
	Node     string
	Status   string // empty: the observer abstains, and Output says why
	Output   string
	Dissents bool // its result differs from the check's status
}

// ObservedCheck is a check with its observers. Consul has no equivalent.
type ObservedCheck struct {
	Node      string
	CheckID   string
	Name      string
	ServiceID string // empty for a node check
	Status    string // as decided by its observers
	Asked     int    // the number of observers that the check asks for
	Observers []CheckObserver
}

// Proxy holds an instance's mesh proxy settings. It is always present, because clients decode it unconditionally.
type Proxy struct {
	Mode        string
	MeshGateway struct{}
	Expose      struct{}
	raw         json.RawMessage
}

// MarshalJSON returns the settings as they were registered.
func (p Proxy) MarshalJSON() ([]byte, error) {
	if p.raw != nil {
		return p.raw, nil
	}
	type plain Proxy
	return json.Marshal(plain(p))
}

// NewProxy returns a Proxy that encodes as raw. A nil raw gives the zero value.
func NewProxy(raw json.RawMessage) Proxy { return Proxy{raw: raw} }

// Connect holds an instance's mesh settings.
type Connect struct{ raw json.RawMessage }

// MarshalJSON returns the settings as they were registered.
func (c Connect) MarshalJSON() ([]byte, error) {
	if c.raw != nil {
		return c.raw, nil
	}
	return []byte("{}"), nil
}

// NewConnect returns a Connect that encodes as raw. A nil raw gives the zero value.
func NewConnect(raw json.RawMessage) Connect { return Connect{raw: raw} }

// CARoots are the root certificates of a mesh.
type CARoots struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []CARoot
}

// CARoot is one root certificate.
type CARoot struct {
	ID, Name string
	RootCert string // PEM
	Active   bool

	CreateIndex, ModifyIndex uint64
}

// CoordinateEntry is the network coordinate of a node, or the WAN coordinate of a server.
type CoordinateEntry struct {
	Node    string
	Segment string // always empty
	Coord   *catalog.Coordinate
}

// RTT estimates the round-trip time between two entries of the same pool. It fails if either lacks a valid coordinate.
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

// CoordinateDatacenter holds the WAN coordinates of one datacenter's servers.
type CoordinateDatacenter struct {
	Datacenter  string
	AreaID      string // always "wan"
	Coordinates []CoordinateEntry
}

// Event is a user event.
type Event struct {
	ID            string
	Name          string
	Payload       []byte // base64; null if there is none
	NodeFilter    string
	ServiceFilter string
	TagFilter     string
	Version       int    // always 1
	LTime         uint64 // raft index at which it was fired; 0 in the response to event/fire
}

// EventHeartbeat is the interval of keep-alive messages on an idle change stream.
const EventHeartbeat = 15 * time.Second

// CatalogChange is one message of the change stream. It holds the current values of the changed rows, and the keys of
// deleted rows. Deleting a node implies deleting everything on it, and deleting a service implies its checks.
type CatalogChange struct {
	Index    uint64 // the catalog's index, which is also the message's ID
	Lineage  string `json:",omitempty"` // ID of the lineage that Index belongs to; empty if it has none yet
	Nodes    []*Node
	Services []StreamedService
	Checks   []*HealthCheck
	Gone     []GoneRow
}

// StreamedService is an instance with its node's name.
type StreamedService struct {
	Node string
	*NodeService
}

// GoneRow identifies a deleted node, service or check.
type GoneRow struct {
	Node      string
	ServiceID string `json:",omitempty"`
	CheckID   string `json:",omitempty"`
}
