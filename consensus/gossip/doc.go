// Package gossip tracks the members of a cluster and detects their failures.
//
// A Pool is this agent's membership of one group. The LAN pool holds all agents of a datacenter, and the WAN pool holds
// the servers of all datacenters. hashicorp/memberlist probes members and spreads changes; no other package imports it.
// The Pool adds a member table that survives failures and restarts, the difference between leaving and failing, unique
// names and IDs, fast failure detection, and cluster-wide key rotation. See DESIGN.md.
package gossip
