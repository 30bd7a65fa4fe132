package catalog

import "time"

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
}
