package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// PeerContacts returns the time of the last contact with other servers, by ID. The leader reports its followers, and a
// follower reports the leader.
func (r *Replica) Heard() (leads bool, heard map[string]time.Time) {
	m := r.raft.Load()
	if m == nil {
		return false, nil
	}
	if m.State() != raft.Leader {
		if _, leader := m.LeaderWithID(); leader != "" && !m.LastContact().IsZero() {
			heard = map[string]time.Time{string(leader): m.LastContact()}
		}
		return false, heard
	}
	heard = map[string]time.Time{}
	term := m.CurrentTerm()
	for _, s := range r.Servers() {
		if at := r.transport.Contacts().LastContact(raft.ServerID(s.ID), term); !at.IsZero() {
			heard[s.ID] = at
		}
	}
	return true, heard
}
