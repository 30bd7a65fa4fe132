package leave

import (
	"context"
	"time"

	"muster/catalog/pkg/wait"
)

// awaitRemoval waits until this server has lost its vote, so that no quorum counts on it. Only a leader of
// level 0 has not taken the vote yet.
func (s *Server) awaitRemoval(ctx context.Context) {
	if s.Node.IsLastVoter() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	for ctx.Err() == nil {
		votes := false
		for _, seat := range s.Replica.Servers() {
			votes = votes || seat.Voter && seat.ID == s.Node.ID
		}
		if !votes {
			return
		}
		_ = wait.Sleep(ctx, 50*time.Millisecond)
	}
	s.Logger.Warn("still has a vote; the leader removes this server later")
}
