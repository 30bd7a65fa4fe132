package catalog

import "time"

// Autopilot configures how the leader manages the servers. It is replicated, so every leader behaves alike. The names
// are Consul's.
type Autopilot struct {
	// CleanupDeadServers removes dead servers beyond the size of the cluster.
	CleanupDeadServers bool `key:"cleanup_dead_servers"`
	// LastContactThreshold is how long a server may go without leader contact and still count as healthy.
	LastContactThreshold time.Duration `key:"last_contact_threshold" least:"1ms"`
	// MaxTrailingLogs is how many log entries a server may lag and still count as healthy.
	MaxTrailingLogs uint64 `key:"max_trailing_logs"`
	// MinQuorum is the least size of the cluster. The size is also at least three, and bootstrap_expect.
	MinQuorum uint `key:"min_quorum"`
	// ServerStabilizationTime is how long a new server must be healthy before it votes.
	ServerStabilizationTime time.Duration `key:"server_stabilization_time" least:"0s"`
	// CreateIndex and ModifyIndex are raft indexes. They are 0 while the defaults apply.
	CreateIndex, ModifyIndex uint64
}

// DefaultAutopilot returns the settings that apply until an operator changes them.
func DefaultAutopilot() Autopilot {
	return Autopilot{
		CleanupDeadServers:      true,
		LastContactThreshold:    200 * time.Millisecond,
		MaxTrailingLogs:         250,
		ServerStabilizationTime: 10 * time.Second,
	}
}

// Datacenters is the replicated list of remote datacenters and their failover settings. The leader keeps Known in line
// with gossip, and operators set Stopped. All agents of a datacenter use the same list. It must not be modified.
type Datacenters struct {
	// Known lists the remote datacenters, nearest first. An unreachable one stays listed.
	Known []Datacenter
	// Stopped lists the datacenters that are excluded from failover. If it includes the local one, the others do not
	// fail over to it.
	Stopped []StoppedFailover `json:",omitempty"`
	// ModifyIndex is the raft index of the last change.
	ModifyIndex uint64
}

// Datacenter describes a remote datacenter.
type Datacenter struct {
	Name string
	// Servers lists its WAN pool members that have not left, alive or failed. The datacenter is removed with the last
	// one. Gossip forgets failed members after a while, but this list keeps them.
	Servers []string `json:",omitempty"`
	// RTT is the median round-trip time from the leader to the servers, or 0 if not measured yet. Small changes are
	// ignored, which keeps the order stable.
	RTT time.Duration `json:",omitempty"`
	// Lineage is that of its catalog. It is zero until a server reports it.
	Lineage Lineage
	// Others lists servers that use the name but have a different lineage. They are neither followed nor queried.
	Others []OtherServer `json:",omitempty"`
}

// OtherServer is a server whose lineage differs from that of the datacenter it claims to belong to.
type OtherServer struct {
	Name    string
	Lineage Lineage
	// Leader is the host:port of the server's leader. With a leader, the server belongs to a second live cluster.
	// Without one, it is left over from an earlier lineage.
	Leader string `json:",omitempty"`
}

// StoppedFailover is a datacenter that prepared queries do not fail over to.
type StoppedFailover struct {
	Datacenter string
	Reason     string `json:",omitempty"`
}

// MaxDatacenters bounds the number of remote datacenters. Any member of the WAN pool can add some.
const MaxDatacenters = 64

// Find returns the remote datacenter with the given name, or nil.
func (d *Datacenters) Find(name string) *Datacenter {
	if d != nil {
		for i := range d.Known {
			if EqualFold(d.Known[i].Name, name) {
				return &d.Known[i]
			}
		}
	}
	return nil
}

// StoppedFor returns why a datacenter is excluded from failover. ok is false if it is not excluded.
func (d *Datacenters) StoppedFor(name string) (reason string, ok bool) {
	if d != nil {
		for _, s := range d.Stopped {
			if EqualFold(s.Datacenter, name) {
				return s.Reason, true
			}
		}
	}
	return "", false
}
