// Package consensus runs one member of a raft cluster. A [Replica] turns commands into entries of a replicated log and
// applies the committed ones to the catalog's state.
//
// Package logstore is its storage and package raftnet its network transport. The types of hashicorp/raft do not appear
// in this package's API. DESIGN.md lists the invariants.
package consensus
