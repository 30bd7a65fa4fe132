package api

import (
	"cmp"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	"github.com/shirou/gopsutil/v4/host"
	"github.com/shirou/gopsutil/v4/mem"

	"muster/catalog"
)

// MemberStatus is what an agent is to its peers; the numbers are what Consul's clients know.
type MemberStatus int

// String is the status's name in Consul's commands, "unknown" for what is none.
func (m MemberStatus) String() string {
	names := [...]string{"none", "alive", "leaving", "left", "failed"}
	if m < 0 || int(m) >= len(names) {
		return "unknown"
	}
	return names[m]
}

// The statuses of a member.
const (
	MemberNone MemberStatus = iota
	MemberAlive
	MemberLeaving
	MemberLeft
	MemberFailed
)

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

// Version returns the version of the member itself.
func (m AgentMember) Version() string {
	build, _, _ := strings.Cut(m.Tags["build"], ":") // a revision may follow
	return cmp.Or(m.Tags[TagVersion], build)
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

// AgentSelf is what an agent tells of itself. Every value is an object, because
// Consul's Go client decodes it into a map of maps.
type AgentSelf struct {
	Config      AgentConfig
	DebugConfig map[string]any      // the settings that clients look at, by Consul's names; see [Self]
	Coord       *catalog.Coordinate `json:",omitempty"` // of the agent at present; null where coordinates are off
	Member      AgentMember
	Meta        map[string]string // of the node
	Stats       map[string]map[string]string
	Datacenters map[string]OtherDatacenter `json:",omitempty"` // the others, by name
}

// OtherDatacenter is what an agent sees of another datacenter.
type OtherDatacenter struct {
	Servers   int        // that gossip knows and that have not left; 0 on client agents, which do not know them
	Alive     int        // of these
	CopyIndex uint64     // of the copy that this agent holds of its catalog; 0: there is none
	CopyAge   string     // since the copy was last known to be current, such as "1m5s"; empty: there is none
	LostSince *time.Time `json:",omitempty"` // it is out of reach, and answers are stale; null: it is in reach
}

// AgentConfig is the part of an agent's configuration that clients look at.
type AgentConfig struct {
	Datacenter        string
	PrimaryDatacenter string // the same: there is one
	NodeName          string
	NodeID            string
	Revision          string
	Server            bool
	Version           string // of the Consul whose API this is, see [Config.ConsulVersion]
	MusterVersion     string // the agent's own; older releases do not tell it apart
	BuildDate         string // RFC 3339
}

// Own returns the version of the agent itself.
func (c AgentConfig) Own() string { return cmp.Or(c.MusterVersion, c.Version) }

// AgentVersion is the build of an agent.
type AgentVersion struct {
	SHA          string
	BuildDate    string // RFC 3339
	HumanVersion string // as AgentConfig.Version
	FIPS         string // always empty

	MusterVersion string
}

// AgentHost is the machine an agent runs on. What could not be learnt is null,
// and Errors says why.
type AgentHost struct {
	Memory         *mem.VirtualMemoryStat
	CPU            []cpu.InfoStat
	Host           *host.InfoStat
	Disk           *disk.UsageStat // of the root file system
	CollectionTime int64           // Unix nanoseconds
	Errors         []string
}

// AgentService is an instance as it was registered with this agent.
type AgentService struct {
	Kind              string `json:",omitempty"` // of the mesh, like SocketPath, Proxy and Connect; see meshBody
	ID                string
	Service           string // its name
	Tags              []string
	Meta              map[string]string
	Port              int
	Ports             []catalog.ServicePort `json:",omitempty"`
	SocketPath        string                `json:",omitempty"`
	Address           string
	TaggedAddresses   map[string]ServiceAddress
	Weights           Weights
	Source            string `json:",omitempty"` // "file", "http", or what it was copied from
	EnableTagOverride bool
	DNS               *ServiceDNS       `json:",omitempty"`
	Locality          *catalog.Locality `json:",omitempty"`
	Guard             *ServiceGuard     `json:",omitempty"`
	Proxy             *Proxy            `json:",omitempty"`
	Connect           *Connect          `json:",omitempty"`
	// ContentHash changes with any of the above. Only a single service has it.
	ContentHash string `json:",omitempty"`
	Datacenter  string
}

// AgentHealth is an instance of this agent with all its health depends on.
type AgentHealth struct {
	AggregatedStatus string // passing, warning, critical or maintenance
	Service          *AgentService
	Checks           []*HealthCheck // of the node, then of the instance
}

// AgentSource is something that this agent takes services from. muster's own; Consul has nothing like it.
type AgentSource struct {
	Name     string    // "file", "http", or what its services have as external-source in their meta
	Kind     string    // "file", "http", "containers", "consul"
	Current  bool      // the catalog follows it; otherwise it has what was last known
	Since    time.Time // since when that has been so
	Error    string    // the last failure, also once it is over
	Services int       // instances that came from it
}

// CheckStanding is a check of this agent as the agent itself knows it, which is more
// and newer than what the catalog does. muster's own; Consul has nothing like it.
type CheckStanding struct {
	CheckID     string
	Name        string
	Type        string
	ServiceID   string // empty: a check of the node
	ServiceName string
	Status      string
	Since       time.Time // of the status
	OrBefore    bool      // Since is when this agent began to know
	Age         string    // of the status, a Go duration
	Output      string
	Notes       string
	Interval    string // a Go duration; empty: has none
	// Next is when it is looked at next or, of a ttl check, expires; null: not known. NextIn is
	// the time until then, a Go duration, "0s" while it is being looked at.
	Next   *time.Time
	NextIn string
	// LastHour is how often the status changed in the last hour, as far as is remembered.
	LastHour int
	// Listener says whether the listening socket of the target is watched: "watched", "closed", "hidden",
	// "remote", "unavailable" or "off". Empty: not known yet, or the check has no such socket.
	Listener string
}

// CheckTransition is one change of a check's status.
type CheckTransition struct {
	At     time.Time
	From   string
	To     string
	Reason string // first line of the output that came with it
}

// Drained is what follows from a drain.
type Drained struct {
	// Wait is how long answers that still name what was drained may be held by those who got them, as a Go duration.
	Wait string
}

// AgentMetrics is what an agent's series did in an interval, in the shape that readers
// of Consul's telemetry know.
type AgentMetrics struct {
	Timestamp string // when the interval began
	Gauges    []AgentGauge
	Points    []struct{} // always empty
	Counters  []AgentSamples
	Samples   []AgentSamples
}

// AgentGauge is a value that goes up and down.
type AgentGauge struct {
	Name   string
	Value  float64
	Labels map[string]string
}

// AgentSamples sums up what was counted or observed. Of a counter each step is an
// observation of 1; of a histogram Min, Max and Stddev are as near as its buckets tell.
type AgentSamples struct {
	Name   string
	Count  uint64
	Rate   float64 // Sum by second
	Sum    float64
	Min    float64
	Max    float64
	Mean   float64
	Stddev float64
	Labels map[string]string
}
