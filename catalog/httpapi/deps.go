package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
	rules "muster/catalog/acl"
	"muster/catalog/admission"
	"muster/catalog/api"
	"muster/catalog/dynamic"
	"muster/catalog/httpapi/internal/acl"
	"muster/catalog/httpapi/internal/agent"
	"muster/catalog/httpapi/internal/discovery"
	"muster/catalog/httpapi/internal/dnsadmin"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/httpapi/internal/history"
	"muster/catalog/httpapi/internal/kv"
	"muster/catalog/httpapi/internal/operator"
	"muster/catalog/state"
	"muster/metrics"
)

// Deps are the components that the server uses. A field is required unless its comment allows nil.
type Deps struct {
	// ClockCorrection is what to add to this machine's time to get that of most servers. It may be nil.
	ClockCorrection func() time.Duration

	State          State
	Consensus      Consensus
	Admission      *admission.Control // nil: one of its own, without a limit on data
	Registrations  Registrations
	Agent          Agent
	Inbox          Inbox
	Sources        Sources                                    // may be nil
	Operator       Operator                                   // nil on client agents
	Enrolment      Enrolment                                  // used only on the leader
	Forwarding                                                // the other agents; the zero value means none
	Sessions       Sessions                                   // nil on client agents
	ACL            *ACL                                       // nil: ACLs are disabled
	Snapshots      Snapshotter                                // nil: snapshots are not served
	DNS            Explainer                                  // nil: DNS is disabled
	Timeline       Timeline                                   // nil on client agents
	Zones          ZoneSigner                                 // nil on client agents
	RecordText     func(*dynamic.Record) (rtype, data string) // formats a dynamic record as in a zone file
	Readiness      Readiness                                  // needed for /v1/health/ready
	UnusedSettings func() error                               // why ?current-settings fails there; may be nil
	Metrics        *metrics.HTTP
	MetricsHandler func(metrics.Health) http.Handler // serves /metrics
	Answers        func() *state.Snapshot            // the catalog as DNS sees it, for /metrics; nil on client agents
	Series         Series                            // for agent/metrics as JSON
	Logs           Logs                              // for agent/monitor
	UI             http.Handler                      // serves /ui/; nil: the UI is disabled
	Logger         *slog.Logger
}

// Consensus commits writes, waits for reads to be fresh, and names the members of raft.
type Consensus interface {
	endpoint.Consensus
	operator.RaftStatus
}

// The packages that call these interfaces declare and document them.
type (
	State         = endpoint.State
	Inbox         = discovery.Inbox
	Forwarding    = endpoint.Cluster
	Datacenters   = endpoint.Datacenters
	ReplicaStatus = catalog.ReplicaStatus
	ACL           = endpoint.ACL
	Resolver      = rules.Callers
	ServerRules   = endpoint.ServerRules
	Refusal       = endpoint.Refusal

	Agent         = agent.Agent
	Self          = agent.Self
	Sources       = agent.Sources
	Readiness     = agent.Readiness
	Registrations = agent.Registrations
	Series        = agent.Series
	Logs          = agent.Logs

	Operator    = operator.Operator
	Enrolment   = operator.Enrolment
	Snapshotter = operator.Snapshotter

	Explainer  = dnsadmin.Explainer
	ZoneSigner = dnsadmin.ZoneSigner
	Sessions   = kv.Sessions
	Timeline   = history.Timeline
)

// DefaultHoldTimeout is the default of Config.HoldTimeout.
const DefaultHoldTimeout = endpoint.DefaultHoldTimeout

// Tolerance reports whether all servers are healthy, and how many healthy voters can fail without losing the quorum.
func Tolerance(servers []api.AutopilotServerHealth) (healthy bool, spare int) {
	return operator.Tolerance(servers)
}

func (d *Deps) datacenters(cfg Config) Datacenters {
	if d.Datacenters == nil {
		return endpoint.OnlyDatacenter(cfg.Datacenter)
	}
	return d.Datacenters
}

func newDispatcher(cfg Config, d Deps, closing context.Context) *endpoint.Dispatcher {
	if d.Admission == nil {
		d.Admission = admission.New(func() int { return 0 }, d.Logger)
	}
	d.Datacenters = d.datacenters(cfg)
	return &endpoint.Dispatcher{
		Admission: d.Admission, ClockCorrection: d.ClockCorrection,
		Datacenter: cfg.Datacenter, Node: cfg.Node, ControlSocket: cfg.ControlSocket, TranslateWAN: cfg.TranslateWAN, HoldTimeout: cfg.HoldTimeout,
		State: d.State, Consensus: d.Consensus, Cluster: d.Forwarding, ACL: d.ACL, Log: d.Logger, Closing: closing,
	}
}

// routes gives each handler package what it uses, and returns all routes.
func routes(cfg Config, d Deps, closing <-chan struct{}) []endpoint.Route {
	return slices.Concat(
		acl.Routes(acl.Deps{Datacenter: cfg.Datacenter, Node: cfg.Node, ACL: d.ACL, Network: cfg.Network, Log: d.Logger}),
		agent.Routes(agent.Deps{
			Datacenter: cfg.Datacenter, Node: cfg.Node, ConsulVersion: cfg.ConsulVersion, EnableDebug: cfg.EnableDebug,
			Agent: d.Agent, Registrations: d.Registrations, Sources: d.Sources, Readiness: d.Readiness,
			UnusedSettings: d.UnusedSettings,
			Series:         d.Series, MetricsHandler: d.MetricsHandler, Answers: d.Answers, Logs: d.Logs, UI: d.UI,
			ACL: d.ACL, Log: d.Logger, Closing: closing,
		}),
		discovery.Routes(discovery.Deps{
			Datacenter: cfg.Datacenter, Node: cfg.Node, ClientAgent: d.ToServer != nil, TranslateWAN: cfg.TranslateWAN,
			State: d.State, Datacenters: d.datacenters(cfg), Inbox: d.Inbox,
			ACL: d.ACL, Log: d.Logger, Closing: closing,
		}),
		dnsadmin.Routes(dnsadmin.Deps{DNS: d.DNS, Zones: d.Zones, RecordText: d.RecordText}),
		history.Routes(d.Timeline, d.ACL),
		kv.Routes(kv.Deps{Node: cfg.Node, Sessions: d.Sessions, ACL: d.ACL, Closing: closing}),
		operator.Routes(operator.Deps{
			Datacenter: cfg.Datacenter, ConsulVersion: cfg.ConsulVersion,
			Operator: d.Operator, Enrolment: d.Enrolment, Raft: d.Consensus, Snapshots: d.Snapshots,
			Datacenters: d.datacenters(cfg), Log: d.Logger,
		}),
	)
}
