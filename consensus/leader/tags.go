package leader

import (
	"fmt"
	"time"

	"muster/catalog"
)

// The gossip tags that the leader reads. Names and values are part of the protocol.
const (
	// TagState is "1" if the server has raft state, and so belongs to a cluster.
	TagState = "raft"
	// TagSynced is "1" if the catalog has the agent's current services. The leader waits for it before it trusts the
	// rows of an agent that comes back.
	TagSynced = "synced"
	// TagNoServer is "1" if the client has reached no server for [NoServerTime]. Its services in the catalog may be
	// outdated.
	TagNoServer = "no-server"
	// TagHistory identifies a server's data: the lineage, a dot, and the snapshot's MixTag or "withdrawn". A server
	// whose data differs from that of its datacenter gets no requests and is not added to raft.
	TagHistory = "history"
	// TagPeers lists the ID prefixes of the servers in the raft configuration. It is set with an unknown history.
	TagPeers = "peers"
)

// UnknownHistory is the history of a server whose data predates level 1. It learns its history from its leader.
const UnknownHistory = "?"

// NoServerTime is how long a client looks for a server before it sets TagNoServer. A server's restart takes less.
const NoServerTime = 5 * time.Second

// PeerName returns the form of an ID in [TagPeers].
func PeerName(id string) string { return fmt.Sprintf("%.8s", catalog.Fold(id)) }
