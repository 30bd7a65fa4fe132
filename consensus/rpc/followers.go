package rpc

import (
	"context"
	"time"

	"muster/catalog/view"
)

const (
	// memberParam names the member of the datacenter that a feed is for. Servers of older versions do not read it.
	memberParam = "member"
	// copyParam says that the follower has rows to compare.
	copyParam = "copy"
	// digestParam is the catalog.DigestVersion of the follower.
	digestParam = "digest"
	// loadsAtOnce is how many followers are sent all rows, or what differs from theirs, at a time. More would share the same network.
	loadsAtOnce = 16
	// hostSilence is how long the host of a follower may acknowledge nothing. There is a heartbeat twice a second.
	hostSilence = 700 * time.Millisecond
	// loadedTime is how long a follower has for the rows that it was sent.
	loadedTime = 30 * time.Second

	// unanswered is how long a follower has been silent that has not answered a heartbeat when the next one is due.
	unanswered = 500 * time.Millisecond

	// together is how many feeds send their heartbeats at once, so that this server wakes once for them. The next ones come a turn later.
	together = 16
	turn     = 10 * time.Millisecond
	turns    = 50 // as many as fit between two heartbeats
	// beatOften is with how many feeds Beat is called at each heartbeat. With twice as many, it is at every other, and so on.
	beatOften = 300
)

// share gives a feed its place among the others, until the function it returns is called.
func (s *Server) share(src *view.Source, member string, l *line) (done func()) {
	place := s.feeds.Add(1) - 1
	src.Turn = time.Duration(place/together%turns) * turn
	switch {
	case member == "":
	case l.answers && s.cfg.Lost != nil:
		src.Beat = func() {
			if !l.heard.Swap(false) {
				s.cfg.Lost(member, unanswered)
			}
		}
	case s.cfg.Beat != nil:
		passed := int64(0)
		src.Beat = func() {
			if passed++; passed*beatOften >= s.feeds.Load() {
				passed = 0
				s.cfg.Beat(member)
			}
		}
	}
	return func() { s.feeds.Add(-1) }
}

// watch has the connection of a member's feed end soon after its host has died, until the function it returns is called. A
// follower that loads rows may not read for longer than that, and the kernel does not tell the one from the other.
func (s *Server) watch(ctx context.Context, src *view.Source, member string) (done func()) {
	c, can := ctx.Value(peer{}).(interface{ LimitSilence(time.Duration) error })
	if member == "" || s.cfg.Lost == nil || !can {
		return func() {}
	}
	limit := func(d time.Duration) {
		if err := c.LimitSilence(d); err != nil {
			s.cfg.Logger.Debug("silence of a follower not limited", "member", member, "error", err)
		}
	}
	limit(hostSilence)
	again := time.AfterFunc(time.Hour, func() { limit(hostSilence) })
	again.Stop()
	src.Loading = func(begins bool) {
		if again.Stop(); begins {
			limit(0)
		} else {
			again.Reset(loadedTime)
		}
	}
	return func() { again.Stop() }
}

// lose tells that a member's feed has ended, unless this server ended it. Most often the member turned to another server; it may also have died.
func (s *Server) lose(ctx context.Context, member string) {
	if member == "" || s.cfg.Lost == nil || s.closing.Err() != nil {
		return
	}
	silent := time.Duration(0)
	if c, can := ctx.Value(peer{}).(interface{ FellSilent() bool }); can && c.FellSilent() {
		silent = hostSilence
	}
	s.cfg.Lost(member, silent)
}
