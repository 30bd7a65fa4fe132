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

// Config is what the leader's duties need of its agent.
type Config struct {
	Datacenter string
	Version    string // of Consul, as clients are told
	Node       string // node id
	Expect     int    // bootstrap_expect
	Raft       raft
	Snapshot   func() *state.Snapshot
	// Members returns who gossip knows, and a channel that is closed when that changes.
	Members func() ([]gossip.Member, <-chan struct{})
	// Expel has gossip take a failed member for one that left. Then its rows go, too.
	Expel func(name string) error
	// Standing is how far this server's log is, and Ask that of the server at an address.
	Standing    func() rpc.ServerStatus
	Ask         func(ctx context.Context, address string) (rpc.ServerStatus, error)
	Coordinates func() map[string]gossip.Coordinate // of members, by name
	Sessions    *SessionClock
	Abroad      *Abroad // nil: this server gossips with no other datacenter
	// SessionGrace is how long sessions outlive the agent of their node.
	SessionGrace func() time.Duration
	Autopilot    catalog.Autopilot // until somebody sets others
	Started      time.Time         // when this agent began to meet the others
	DrainTime    time.Duration     // for which agents still answer their clients after they have left
	Logger       *slog.Logger

	// Zones does what a leader has to for the DNS zones, until its context ends. Nil: nothing.
	Zones func(context.Context)
	// Mirror keeps the catalog and that of a running Consul in line, until its context ends. Nil: there is no Consul.
	Mirror func(context.Context)

	// InitialManagement is the secret of the management token that the leader makes, "" for none. Nil: ACLs are off.
	InitialManagement func() string
}

// New returns duties that begin with the first term.
func New(c Config) *Leader {
	return &Leader{
		cfg: c,
		checkups: &checkups{
			self: c.Node, servers: c.Raft.Servers, own: c.Standing, ask: c.Ask,
			autopilot: func() catalog.Autopilot { s, _ := c.Snapshot().Autopilot(); return s },
		},
		surveyor: &surveyor{applier: c.Raft, snapshot: c.Snapshot, coordinates: c.Coordinates, log: c.Logger},
	}
}
