package rpc

import (
	"context"
	"time"

	"muster/catalog/view"
)

const (
	// memberParam names the gossip member that a feed is for. Older servers ignore it.
	memberParam = "member"
	// copyParam says that the follower has rows to compare.
	copyParam = "copy"
	// digestParam is the state.DigestVersion of the follower.
	digestParam = "digest"
	// maxLoads is how many followers receive a full copy or a diff at a time. More would only share the same bandwidth.
	maxLoads = 16
	// hostSilence is how long a follower's host may leave TCP data unacknowledged. Heartbeats are sent twice a second.
	hostSilence = 700 * time.Millisecond
	// loadGrace is how long a follower may take to load the rows that it was sent.
	loadGrace = 30 * time.Second

	// missedAckSilence is how long a follower has been silent if its ack is missing when the next heartbeat is due.
	missedAckSilence = 500 * time.Millisecond

	// feedsPerSlot is how many feeds send their heartbeats at the same time. Each further group is one slotWidth later.
	feedsPerSlot = 16
	slotWidth    = 10 * time.Millisecond
	slots        = 50 // as many as fit between two heartbeats
	// maxBeatFeeds is the number of feeds up to which Beat is called at every heartbeat. With twice as many it is
	// called at every second one, and so on.
	maxBeatFeeds = 300
)

// scheduleHeartbeats gives a feed its heartbeat slot and its liveness check. Call done when the feed ends.
func (s *Server) scheduleHeartbeats(src *view.Source, member string, l *feedConn) (done func()) {
	place := s.feeds.Add(1) - 1
	src.Turn = time.Duration(place/feedsPerSlot%slots) * slotWidth
	switch {
	case member == "":
	case l.acks && s.cfg.Lost != nil:
		src.Beat = func() {
			if !l.acked.Swap(false) {
				s.cfg.Lost(member, missedAckSilence)
			}
		}
	case s.cfg.Beat != nil:
		passed := int64(0)
		src.Beat = func() {
			if passed++; passed*maxBeatFeeds >= s.feeds.Load() {
				passed = 0
				s.cfg.Beat(member)
			}
		}
	}
	return func() { s.feeds.Add(-1) }
}

// limitSilence makes the kernel close a member's feed connection soon after its host dies. The limit is lifted while
// the follower loads rows, because the kernel cannot tell a full receive window from a dead host. Call done when the
// feed ends.
func (s *Server) limitSilence(ctx context.Context, src *view.Source, member string) (done func()) {
	c, can := ctx.Value(connKey{}).(interface{ LimitSilence(time.Duration) error })
	if member == "" || s.cfg.Lost == nil || !can {
		return func() {}
	}
	limit := func(d time.Duration) {
		if err := c.LimitSilence(d); err != nil {
			s.cfg.Logger.Debug("cannot set the TCP timeout of a follower's connection", "member", member, "error", err)
		}
	}
	limit(hostSilence)
	again := time.AfterFunc(time.Hour, func() { limit(hostSilence) })
	again.Stop()
	src.Loading = func(begins bool) {
		if again.Stop(); begins {
			limit(0)
		} else {
			again.Reset(loadGrace)
		}
	}
	return func() { again.Stop() }
}

// reportLost reports that a member's feed has ended, unless this server is closing. Usually the member switched
// servers, but it may have died.
func (s *Server) reportLost(ctx context.Context, member string) {
	if member == "" || s.cfg.Lost == nil || s.closing.Err() != nil {
		return
	}
	silent := time.Duration(0)
	if c, can := ctx.Value(connKey{}).(interface{ FellSilent() bool }); can && c.FellSilent() {
		silent = hostSilence
	}
	s.cfg.Lost(member, silent)
}
