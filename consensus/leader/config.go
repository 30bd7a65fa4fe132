package leader

import (
	"context"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// Config is what a Leader needs from its agent.
type Config struct {
	Datacenter string
	Version    string // the Consul version that is reported to clients
	Node       string // node ID
	Expect     int    // bootstrap_expect
	Raft       raft
	Snapshot   func() *state.Snapshot
	// Members returns the gossip members, and a channel that is closed when they change.
	Members func() ([]gossip.Member, <-chan struct{})
	// Expel makes gossip treat a failed member as one that left. Its rows are then removed.
	Expel func(name string) error
	// Status returns this server's status, and Ask that of the server at an address.
	Standing    func() rpc.ServerStatus
	Ask         func(ctx context.Context, address string) (rpc.ServerStatus, error)
	Coordinates func() map[string]gossip.Coordinate // by member name
	Sessions    *SessionClock
	Abroad      *WAN // nil if this server has no WAN pool
	// SessionGrace is how long sessions outlive the agent of their node.
	SessionGrace func() time.Duration
	Autopilot    catalog.Autopilot // used until an operator sets other values
	Started      time.Time         // when this agent started gossip
	DrainTime    time.Duration     // how long agents keep serving clients after they have left
	Logger       *slog.Logger

	// Zones runs the leader's tasks for the DNS zones until its context ends. It may be nil.
	Zones func(context.Context)
	// Mirror keeps the catalog in sync with a running Consul until its context ends. It may be nil.
	Mirror func(context.Context)

	// InitialManagement returns the secret of the management token that the leader creates, or "". It is nil if ACLs
	// are off.
	InitialManagement func() string
}

// New returns a Leader. It does nothing until Run.
func New(c Config) *Leader {
	return &Leader{
		cfg: c,
		health: &healthMonitor{
			self: c.Node, servers: c.Raft.Servers, own: c.Standing, ask: c.Ask,
			autopilot: func() catalog.Autopilot { s, _ := c.Snapshot().Autopilot(); return s },
		},
		coordinates: &coordinateSync{applier: c.Raft, snapshot: c.Snapshot, coordinates: c.Coordinates, log: c.Logger},
	}
}
