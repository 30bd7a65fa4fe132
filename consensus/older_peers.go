package consensus

import (
	"fmt"
)

// Servers of level 0 know no lineages. This file has what a cluster needs until its last one is upgraded.

// supportsHandshake reports whether a peer understands the handshake with lineages.
func (r *Replica) supportsHandshake(id string) bool {
	return r.cfg.Level(id) > 0 || r.lineages.saved().Level > 0
}

// Supported implements [raftnet.Handshaker].
func (h handshaker) Supported(id string) bool { return h.supportsHandshake(id) }

// CheckLegacyPeer implements [raftnet.Handshaker]. Such peers are accepted until the cluster reaches level 1.
func (h handshaker) CheckLegacyPeer() error {
	if h.lineages.saved().Level == 0 {
		return nil
	}
	return fmt.Errorf("the peer runs an older release that does not send its history")
}

// restoredMagic starts a raft snapshot created by a user's restore at level 0. The state that follows is loaded as a change at the
// snapshot's index. Any other snapshot is loaded with its indexes unchanged.
const restoredMagic = "muster restored\x01"
