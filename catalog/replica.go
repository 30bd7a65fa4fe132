package catalog

import (
	"slices"
	"time"
)

// ReplicaStatus describes an agent's replica of another datacenter's catalog.
type ReplicaStatus struct {
	Age            time.Duration // since it was last known to be current
	KnownLeader    bool          // that datacenter is believed to have a leader
	Missing        bool          // nothing has been received yet
	Old            bool          // Age exceeds failover_max_age
	FailoverStatus FailoverStatus
	Reason         string // why that datacenter took itself out of failover
}

// Standings lists the other datacenters. It is immutable.
type Standings struct {
	Others []Standing // nearest first
	// Partial is set if there may be more datacenters, because the agent has not reached a server yet.
	Partial bool
}

// Standing says whether answers may use the copy of another datacenter.
type Standing struct {
	Name    string
	Status  FailoverStatus
	Missing bool // there is no copy yet
	// Presumed means that the copy was current until this agent lost all its feeds. Its age then says nothing about the
	// datacenter, which keeps its place in a failover.
	Presumed bool
}

// IsPresumed returns [Standing.Presumed] of a datacenter.
func (s *Standings) IsPresumed(dc string) bool {
	return slices.ContainsFunc(s.Others, func(o Standing) bool { return o.Presumed && EqualFold(o.Name, dc) })
}
