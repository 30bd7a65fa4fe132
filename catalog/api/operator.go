package api

import "time"

// RaftConfiguration is who takes part in raft.
type RaftConfiguration struct {
	Servers []RaftPeer
	Index   uint64 // in the log
}

// RaftPeer is one server of it.
type RaftPeer struct {
	ID              string // in raft: the node's UUID
	Node            string // name of its node; "(unknown)" when no member has the id
	Address         string // host:port
	Leader          bool
	ProtocolVersion string // of hashicorp/raft: "3"
	Voter           bool
	LastIndex       uint64 // of its log; 0: unknown
}

// RaftTransfer is the answer to a change of the leader.
type RaftTransfer struct {
	Success bool
}

// AutopilotConfig is how the leader looks after the servers; see [catalog.Autopilot].
type AutopilotConfig struct {
	CleanupDeadServers      bool
	LastContactThreshold    string // a duration
	MaxTrailingLogs         uint64
	MinQuorum               uint
	ServerStabilizationTime string // a duration
	RedundancyZoneTag       string // always empty
	DisableUpgradeMigration bool   // always false
	UpgradeVersionTag       string // always empty
	CreateIndex             uint64 // 0: the settings are the defaults
	ModifyIndex             uint64
}

// AutopilotHealth is the health of the servers as the leader sees it.
type AutopilotHealth struct {
	Healthy          bool // all of them
	FailureTolerance int  // healthy voters that may be lost before the quorum is
	Servers          []AutopilotServerHealth
}

// AutopilotServerHealth is the health of one of them.
type AutopilotServerHealth struct {
	ID            string // in raft: the node's UUID
	Name          string
	Address       string // host:port
	SerfStatus    string // alive, leaving, left, failed or none
	Version       string // as AgentConfig.Version
	MusterVersion string `json:",omitempty"`
	Leader        bool
	LastContact   string // a duration; negative: the leader never heard it
	LastTerm      uint64
	LastIndex     uint64
	Healthy       bool
	Problem       string `json:",omitempty"` // why it is not healthy, if that is known
	Voter         bool
	StableSince   time.Time
	ClockOffset   string `json:",omitempty"` // a duration: by how much its clock is ahead of the leader's
	SlowDisk      string `json:",omitempty"` // a duration: how long a write to its disk takes, if that is slow
}

// AutopilotState is the same with other names, and somewhat more.
type AutopilotState struct {
	Healthy                    bool
	FailureTolerance           int
	OptimisticFailureTolerance int // the same: there are no redundancy zones
	Servers                    map[string]AutopilotServer
	Leader                     string // id; empty: none
	Voters                     []string
}

// AutopilotServer is one server of it.
type AutopilotServer struct {
	ID            string
	Name          string
	Address       string // host:port
	NodeStatus    string // alive, leaving, left, failed or none
	Version       string // as AgentConfig.Version
	MusterVersion string `json:",omitempty"`
	LastContact   string // a duration; negative: the leader never heard it
	LastTerm      uint64
	LastIndex     uint64
	Healthy       bool
	StableSince   time.Time
	ReadReplica   bool   // always false
	Status        string // leader, voter or non-voter
	Meta          map[string]string
	NodeType      string // always voter: what it is or will be
}

// Keyring tells how the keys of a gossip pool are spread over its members.
type Keyring struct {
	WAN         bool // the pool of the servers of all datacenters
	Datacenter  string
	Segment     string            // always empty
	Messages    map[string]string `json:",omitempty"` // member to what went wrong there
	Keys        map[string]int    // key to the number of members that hold it
	PrimaryKeys map[string]int    // key to the number of members that encrypt with it
	NumNodes    int
}

// KeysHeader says which keys a request is about that a server of another datacenter makes. With KeysOfDatacenter
// it is those of this datacenter's agents: the other one sees to the rest.
const (
	KeysHeader       = "X-Muster-Keys"
	KeysOfDatacenter = "datacenter"
)

// Brake is a service of which too many instances failed together to be left out of DNS answers.
type Brake struct {
	Service string
	Index   uint64 // of the log, at which it began
	Percent int    // of the healthy instances might have failed
	Failed  int    // instances that had failed when it began
	Of      int    // instances that had been healthy before
	Lifted  bool   // by an operator; answers leave the failing ones out
}

// Datacenter is a datacenter as the server that answers knows it.
type Datacenter struct {
	Name string
	// Servers are the members of the WAN pool that have not left; null for the server's own datacenter.
	Servers []string
	RTT     string // a Go duration: the median round trip that the order is made by; empty: not measured
	// Age is how long ago this server's copy of the catalog was last current, a Go duration; empty: there is none yet.
	Age string
	// Lost says that the copy is older than failover_max_age. LostSince is when it was last current.
	Lost      bool
	LostSince *time.Time
	// Maintenance says that prepared queries do not fail over to the datacenter.
	Maintenance       bool
	MaintenanceReason string
	// History is the beginning of the name of the catalog's history; empty: not known.
	History string
	// Others are servers that use the name with the data of another history. They are not asked.
	Others []OtherServer
}

// OtherServer is a server with another history than the rest of its datacenter.
type OtherServer struct {
	Name    string
	History string
	Leader  string // host:port; empty: the server is left over from an earlier history and belongs to no living cluster
}

// Usage is the sizes of datacenters by their names.
type Usage struct {
	Usage map[string]DatacenterUsage
}

// DatacenterUsage is the size of one.
type DatacenterUsage struct {
	Nodes                    int
	Services                 int // names
	ServiceInstances         int
	ConnectServiceInstances  map[string]int // by kind, always 0: there is no mesh
	BillableServiceInstances int            // those that are no server of ours
}

// RestoreTimeout bounds how long a verified snapshot takes to become the state.
const RestoreTimeout = 10 * time.Minute
