// Package agent serves what concerns this agent alone: its registrations, members, logs, metrics, readiness and UI. All
// routes are answered by this process, and none waits for a leader.
package agent

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
)

// Deps is what the handlers need.
type Deps struct {
	Datacenter    string
	Node          string
	ConsulVersion string // reported as every agent's version, unless empty
	EnableDebug   bool   // serve profiles

	Agent         Agent
	Registrations Registrations
	Sources       func() []api.AgentSource       // may be nil
	SourceOf      func(*catalog.Instance) string // may be nil
	Ready         func() bool                    // whether the catalog is loaded
	Unfit         func() error                   // why the agent is not ready even with a catalog; may be nil
	Paused        func() error                   // why the agent cannot write for now; may be nil

	Series         Series
	MetricsHandler http.Handler
	Logs           Logs
	UI             http.Handler // nil: the UI is disabled

	ACL     *endpoint.ACL // nil: ACLs are disabled
	Log     *slog.Logger
	Closing <-chan struct{} // closed when streams must end
}

type handlers struct {
	Deps
	intervals   *intervals
	meshWarning sync.Once
}

// Routes returns the routes of the agent.
func Routes(d Deps) []endpoint.Route {
	h := &handlers{Deps: d, intervals: newIntervals(d.Series, time.Now())}
	return slices.Concat(h.agentRoutes(), h.processRoutes(), h.debugRoutes())
}

// agentRoutes are the paths that speak of this agent alone: what it is, what was
// registered with it, and its life. They answer from this process and wait for no leader.
func (h *handlers) agentRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/agent/self", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.agentSelf)),
		endpoint.NewRoute("/v1/agent/version", endpoint.Local, endpoint.Get(endpoint.Public, h.agentVersion)),
		endpoint.NewRoute("/v1/agent/members", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentMembers)),
		endpoint.NewRoute("/v1/agent/host", endpoint.Local, endpoint.Get(endpoint.OperatorRead, h.agentHost)),
		endpoint.NewRoute("/v1/agent/sources", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.agentSources)),
		endpoint.NewRoute("/v1/agent/metrics", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.agentMetrics)),
		endpoint.NewRoute("/v1/agent/metrics/stream", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.agentMetricsStream)),
		endpoint.NewRoute("/v1/agent/monitor", endpoint.Local, endpoint.Get(endpoint.AgentRead, h.agentMonitor)),

		endpoint.NewRoute("/v1/agent/services", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentServices)),
		endpoint.NewRoute("/v1/agent/service/{id}", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentService)),
		endpoint.NewRoute("/v1/agent/service/register", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentRegisterService)),
		endpoint.NewRoute("/v1/agent/service/deregister/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentDeregisterService)),
		endpoint.NewRoute("/v1/agent/service/maintenance/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentServiceMaintenance)),
		endpoint.NewRoute("/v1/agent/health/service/id/{id}", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentHealthByID)),
		endpoint.NewRoute("/v1/agent/health/service/name/{name}", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentHealthByName)),

		endpoint.NewRoute("/v1/agent/checks", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentChecks)),
		endpoint.NewRoute("/v1/agent/checks/standing", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentStandings)),
		endpoint.NewRoute("/v1/agent/check/{id}/history", endpoint.Local, endpoint.Get(endpoint.PerObject, h.agentCheckHistory)),
		endpoint.NewRoute("/v1/agent/check/register", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentRegisterCheck)),
		endpoint.NewRoute("/v1/agent/check/deregister/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentDeregisterCheck)),
		endpoint.NewRoute("/v1/agent/check/pass/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentCheckPass)),
		endpoint.NewRoute("/v1/agent/check/warn/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentCheckWarn)),
		endpoint.NewRoute("/v1/agent/check/fail/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentCheckFail)),
		endpoint.NewRoute("/v1/agent/check/update/{id}", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentCheckUpdate)),

		endpoint.NewRoute("/v1/agent/maintenance", endpoint.Local, endpoint.Put(endpoint.Requires(acl.Node, acl.Write, endpoint.OwnNode), h.agentNodeMaintenance)),
		endpoint.NewRoute("/v1/agent/drain", endpoint.Local, endpoint.Put(endpoint.PerObject, h.agentDrain)),
		endpoint.NewRoute("/v1/agent/reload", endpoint.Local, endpoint.Put(endpoint.AgentWrite, h.agentReload)),
		endpoint.NewRoute("/v1/agent/leave", endpoint.Local, endpoint.Put(endpoint.AgentWrite, h.agentLeave)),
		endpoint.NewRoute("/v1/agent/join/{address}", endpoint.Local, endpoint.Put(endpoint.AgentWrite, h.agentJoin)),
		endpoint.NewRoute("/v1/agent/force-leave/{node}", endpoint.Local, endpoint.Put(endpoint.OperatorWrite, h.agentForceLeave)),
	}
}

// Registrations is what this node itself registered. All methods are safe for
// concurrent use; errors carry catalog codes; rows handed out must not be modified.
type Registrations interface {
	Instances() []*catalog.Instance
	Checks() []*catalog.Check
	// Changed is closed at the next change of anything above.
	Changed() <-chan struct{}
	// Standing is what the agent itself knows of one of the checks; ok is false when there is none with this id.
	Standing(checkID string) (s catalog.CheckState, ok bool)
	// Observed is Standing of a check on another node that this agent observes; ok is false when it does not.
	Observed(node, checkID string) (s catalog.CheckState, ok bool)
	// Next is when a check is looked at next or, of a ttl check, expires. Zero: not known.
	Next(checkID string) time.Time
	// Register adds or replaces a service and, with replaceChecks, removes those
	// checks of it that def does not have. It is persisted.
	Register(def catalog.ServiceDefinition, replaceChecks bool) error
	RegisterCheck(def catalog.CheckDefinition) error
	Deregister(serviceID string) error
	DeregisterCheck(checkID string) error
	// SetMaintenance takes a service, or with an empty id the node, out of answers or puts
	// it back. It ends by itself after the time it lasts, with 0 never.
	SetMaintenance(serviceID string, on bool, reason string, lasts time.Duration) error
	// Drain takes a service, or with an empty id the node, out of answers until the agent
	// restarts or somebody puts it back, and tells how long others may still hold older answers.
	Drain(serviceID, reason string) (wait time.Duration, err error)
	// UpdateTTL is a heartbeat: Invalid for a check that is no ttl check, NotFound for an unknown id.
	UpdateTTL(checkID string, status catalog.Status, output string) error
}

// Agent is the process around the API.
type Agent interface {
	// Self describes this agent.
	Self() Self
	// Members are all agents of this datacenter, this one included, or with wan the
	// servers of all datacenters, under names of the form NODE.DATACENTER. A client
	// agent has no WAN pool: Invalid.
	Members(wan bool) ([]Member, error)
	// Join makes the agent known to a cluster, with wan to another datacenter,
	// through a member's "host" or "host:port". Unavailable when nobody answers there.
	Join(ctx context.Context, address string, wan bool) error
	// ForceLeave has a failed member count as left, with prune be forgotten at
	// once. NotFound when there is none of that name.
	ForceLeave(ctx context.Context, name string, prune, wan bool) error
	// Reload reads the configuration again, all or nothing, and tells what changed in a line for people.
	Reload(ctx context.Context) (changed string, err error)
	// Leave withdraws this agent from the cluster and stops it. It returns before the process ends.
	Leave(ctx context.Context) error
}

// Self describes this agent.
type Self struct {
	Node      catalog.Node
	Coord     *catalog.Coordinate // where in the network it is; nil: not known
	Server    bool
	Version   string
	Revision  string
	BuildDate string // RFC 3339
	// Settings are those in force that clients look at, by Consul's names. None is a secret.
	Settings map[string]any
	// Stats are figures by group, as `muster info` prints them. Groups and figures go
	// by Consul's names where it has them: consul (server, leader, leader_addr), raft
	// (state, term, last_log_index, ...), serf_lan and serf_wan (members, failed,
	// left, ...); others, such as view and tls, are muster's own.
	Stats map[string]map[string]string
	// Datacenters are the others, by name.
	Datacenters map[string]api.OtherDatacenter
}

// Member is one agent as gossip, or a lone agent itself, knows it.
type Member struct {
	Name    string
	Address string // without port
	Port    uint16 // gossip port
	Status  api.MemberStatus
	Version string            // the member's own
	Tags    map[string]string // "role", "dc", "id", ... as Consul names them
}
