// Package operator serves the administration of the cluster: raft, autopilot, gossip keys, datacenters and snapshots.
package operator

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// Deps is what the handlers need.
type Deps struct {
	Datacenter    string
	ConsulVersion string // reported as every server's version, unless empty

	Operator  Operator // used only on servers
	Raft      RaftStatus
	Snapshots Snapshotter // nil: snapshots are not served
	// RemoteCatalog returns this agent's replica of another datacenter's catalog. It may be nil.
	RemoteCatalog func(dc string) (*state.Snapshot, error)
	// The next three may be nil. See [endpoint.Cluster].
	Datacenters      func() []string
	ReplicaStatus    func(dc string) endpoint.ReplicaStatus
	RemoveDatacenter func(ctx context.Context, dc string) error

	Log *slog.Logger
}

// RaftStatus names the members of raft. Its methods are safe for concurrent use.
type RaftStatus interface {
	// Leader returns the leader's host:port, or "" if none is known.
	Leader() string
	// Peers returns the host:port of all voters.
	Peers() []string
}

type handlers struct{ Deps }

// Routes returns the routes of cluster administration.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{d}
	return slices.Concat(h.statusRoutes(), h.operatorRoutes(), h.datacenterRoutes(), h.snapshotRoutes())
}

// operatorRoutes are the paths that administer the cluster.
func (h *handlers) operatorRoutes() []endpoint.Route {
	changesKeys := endpoint.Requires(acl.Keyring, acl.Write)
	return []endpoint.Route{
		endpoint.NewRoute("/v1/operator/raft/configuration", endpoint.OnLeaderUnlessStale, endpoint.Get(endpoint.OperatorRead, h.raftConfiguration)),
		endpoint.NewRoute("/v1/operator/raft/peer", endpoint.OnLeader, endpoint.Delete(endpoint.OperatorWrite, h.removeRaftPeer)),
		endpoint.NewRoute("/v1/operator/raft/transfer-leader", endpoint.OnLeader,
			endpoint.Post(endpoint.OperatorWrite, h.transferLeader),
			endpoint.Put(endpoint.OperatorWrite, h.transferLeader),
		),
		endpoint.NewRoute("/v1/operator/autopilot/configuration", endpoint.OnServer,
			endpoint.Get(endpoint.OperatorRead, h.autopilotConfig),
			endpoint.Put(endpoint.OperatorWrite, h.setAutopilotConfig),
		),
		endpoint.NewRoute("/v1/operator/autopilot/health", endpoint.OnLeader, endpoint.Get(endpoint.OperatorRead, h.autopilotHealth)),
		endpoint.NewRoute("/v1/operator/autopilot/state", endpoint.OnLeader, endpoint.Get(endpoint.OperatorRead, h.autopilotState)),
		endpoint.NewRoute("/v1/operator/keyring", endpoint.OnServer,
			endpoint.Get(endpoint.Requires(acl.Keyring, acl.Read), h.listKeys),
			endpoint.Post(changesKeys, h.changeKeys(Operator.InstallKey)),
			endpoint.Put(changesKeys, h.changeKeys(Operator.UseKey)),
			endpoint.Delete(changesKeys, h.changeKeys(Operator.RemoveKey)),
		),
		endpoint.NewRoute("/v1/operator/brakes", endpoint.OnServer, endpoint.Get(endpoint.OperatorRead, h.brakes)),
		endpoint.NewRoute("/v1/operator/brake/lift", endpoint.OnServer, endpoint.Put(endpoint.OperatorWrite, h.liftBrake)),
		endpoint.NewRoute("/v1/operator/usage", endpoint.OnServer, endpoint.Get(endpoint.OperatorRead, h.usage)),
	}
}

// Operator administers the cluster. It is asked on servers alone. All methods are
// safe for concurrent use; errors carry catalog codes.
type Operator interface {
	// RaftServers returns the raft configuration and its index in the log.
	RaftServers() (servers []RaftServer, index uint64, err error)
	// RemoveServer takes the server with a raft id out of the configuration. NotFound: there is none.
	RemoveServer(ctx context.Context, id string) error
	// TransferLeader hands leadership to the server with a raft id, with "" to the
	// most up to date. It returns when that server leads, or fails.
	TransferLeader(ctx context.Context, id string) error
	// Health returns what the leader knows of each server; Unavailable on any other.
	Health() ([]ServerHealth, error)

	// Keys tells which keys members hold: of the pool of all datacenters, and of each datacenter's own. With localOnly
	// it is this datacenter's own alone. A ring whose members do not answer has their names in Messages.
	Keys(ctx context.Context, localOnly bool) ([]KeyRing, error)
	// InstallKey, UseKey and RemoveKey change the keys of the members that Keys tells of; the
	// key is in base64 and of a right length. An error tells who refuses. The last two then have changed nothing.
	InstallKey(ctx context.Context, key string, localOnly bool) error
	UseKey(ctx context.Context, key string, localOnly bool) error
	RemoveKey(ctx context.Context, key string, localOnly bool) error
}

// RaftServer is a server of the raft configuration.
type RaftServer struct {
	ID        string // in raft: the node's UUID
	Name      string // of its node; empty: no member is known by that id
	Address   string // host:port
	Leader    bool
	Voter     bool
	LastIndex uint64 // of its log, as far as this server knows; 0: unknown
}

// ServerHealth is what the leader knows of a server.
type ServerHealth struct {
	ID          string // in raft: the node's UUID
	Name        string // of its node; empty: unknown
	Address     string // host:port
	Status      api.MemberStatus
	Version     string // its own
	told        string // what clients are told instead
	Leader      bool
	Voter       bool
	Healthy     bool          // by the thresholds of autopilot's configuration
	Problem     string        // why it is not; empty: it is, or does not answer
	LastContact time.Duration // since the leader heard it; 0 on the leader, negative: never
	LastTerm    uint64        // of its log
	LastIndex   uint64        // of its log
	StableSince time.Time     // when Healthy last changed
	ClockOff    time.Duration // by how much its clock is ahead of the leader's
	SlowDisk    time.Duration // how long a write to its disk takes; 0 if that is not slow
	Meta        map[string]string
}

// KeyRing tells how the keys of a gossip pool are spread.
type KeyRing struct {
	WAN        bool // the pool of the servers of all datacenters
	Datacenter string
	Messages   map[string]string // member to what went wrong there
	Keys       map[string]int    // key in base64 to the number of members that hold it
	Primary    map[string]int    // key in base64 to the number of members that encrypt with it
	Members    int
}

func (h *handlers) statusRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/status/leader", endpoint.ServerData, endpoint.Get(endpoint.Public, h.statusLeader)),
		endpoint.NewRoute("/v1/status/peers", endpoint.ServerData, endpoint.Get(endpoint.Public, h.statusPeers)),
	}
}

// statusLeader tells the leader's address as a JSON string, empty while there is none.
func (h *handlers) statusLeader(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.JSON(h.Raft.Leader()), nil
}

// statusPeers tells the addresses of all voters.
func (h *handlers) statusPeers(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.JSON(convert.NonNil(h.Raft.Peers())), nil
}
