package leader

import (
	"fmt"
	"time"

	"muster/catalog"
)

// What agents tell of themselves in gossip, and the leader goes by.
const (
	// TagState is "1" or not there: this server has raft state, and so belongs to a cluster.
	TagState = "raft"
	// TagInLine is "1" or not there: the catalog has what this agent knows of its services. The leader
	// waits for it before it trusts the rows of an agent that comes back.
	TagInLine = "synced"
	// TagNoServer is "1" or not there: this client has reached no server for [NoServerTime]. What the catalog has of its
	// services may be outdated.
	TagNoServer = "no-server"
	// TagHistory names the data that a server holds: the lineage, a dot, and catalog.Snapshot.MixTag or "withdrawn".
	// A server with other data than the rest of the datacenter is not asked by anybody, and is not added to raft.
	TagHistory = "history"
	// TagPeers tells, for an unknown history, the beginnings of the ids of all servers that this server knows from raft.
	TagPeers = "peers"
)

// UnknownHistory is the history of a server that has data of before level 1. It learns its history from its leader.
const UnknownHistory = "?"

// NoServerTime is how long a client looks for a server until it says that it finds none. A restart of a server takes less.
const NoServerTime = 5 * time.Second

// PeerName is how an id is told in [TagPeers].
func PeerName(id string) string { return fmt.Sprintf("%.8s", catalog.Fold(id)) }
