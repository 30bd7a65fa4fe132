// Package operator serves the administration of the cluster: raft, autopilot, gossip keys, datacenters, snapshots and
// enrolment.
package operator

import (
	"context"
	"log/slog"
	"slices"

	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
)

// Deps is what the handlers need.
type Deps struct {
	Datacenter    string
	ConsulVersion string // reported as every server's version, unless empty

	Operator    Operator  // used only on servers
	Enrolment   Enrolment // used only on the leader
	Raft        RaftStatus
	Snapshots   Snapshotter // nil: snapshots are not served
	Datacenters endpoint.Datacenters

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
	return slices.Concat(h.statusRoutes(), h.operatorRoutes(), h.datacenterRoutes(), h.snapshotRoutes(), h.enrolmentRoutes())
}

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

// Operator administers the cluster. It is used only on servers. Its methods are safe for concurrent use, and its errors
// carry catalog codes.
type Operator interface {
	// RaftServers returns the raft configuration and its log index. Node is empty if no member has the ID.
	RaftServers() api.RaftConfiguration
	// RemoveServer removes the server with the raft ID from the configuration. The error is NotFound if there is none.
	RemoveServer(ctx context.Context, id string) error
	// TransferLeader transfers leadership to the server with the raft ID, or to the most up-to-date one if the ID is
	// empty. It returns once that server is the leader.
	TransferLeader(ctx context.Context, id string) error
	// Health returns the leader's view of each server, without Version. On other servers the error is Unavailable.
	Health() ([]api.AutopilotServerHealth, error)
	// Size returns how many voters keep their vote when they die, or 0 if the cluster's level has no size.
	Size() int

	// Keys reports which gossip keys the members hold, for the WAN pool and for each datacenter's pool. With localOnly
	// it covers only this datacenter's pool. Members that do not answer are listed in Messages.
	Keys(ctx context.Context, localOnly bool) ([]api.Keyring, error)
	// InstallKey, UseKey and RemoveKey change the keys of the same members. The key is valid base64 of a valid length.
	// An error names the members that refused; UseKey and RemoveKey then change nothing.
	InstallKey(ctx context.Context, key string, localOnly bool) error
	UseKey(ctx context.Context, key string, localOnly bool) error
	RemoveKey(ctx context.Context, key string, localOnly bool) error
}

func (h *handlers) statusRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/status/leader", endpoint.ServerData, endpoint.Get(endpoint.Public, h.statusLeader)),
		endpoint.NewRoute("/v1/status/peers", endpoint.ServerData, endpoint.Get(endpoint.Public, h.statusPeers)),
	}
}

// statusLeader responds with the leader's address as a JSON string, which is empty if there is no leader.
func (h *handlers) statusLeader(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.JSON(h.Raft.Leader()), nil
}

// statusPeers responds with the addresses of all voters.
func (h *handlers) statusPeers(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.JSON(convert.NonNil(h.Raft.Peers())), nil
}
