// Package leader is what the server that leads a datacenter does for the others. It keeps the rows of members in the
// catalog and the members of raft in line with gossip, ends sessions, lock delays and brakes in time, and makes a new cluster.
package leader
