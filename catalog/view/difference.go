package view

import (
	"fmt"
	"time"
)

const (
	// indexMargin is how much later than we a server that calls itself current may reach an index. It covers the time that messages take.
	indexMargin = 2 * time.Second

	// A copy that differs is reloaded at once. If it differs again, reloads are these pauses apart, which double. They begin anew after two of the longest.
	firstRepairPause = time.Second
	maxRepairPause   = 5 * time.Minute
)

// repairs spaces the reloads of a copy that differs again and again, as it does among servers that differ from each other.
type repairs struct {
	last  time.Time
	pause time.Duration
}

// check compares our rows with those of a server of our lineage, which were current at a time.
func (s *stream) check(m status, current time.Time, theirs *digest) {
	switch {
	case theirs != nil && theirs.sum == s.view.state.Snapshot().FeedDigest(theirs.level):
		s.view.setDifference(nil)
	case theirs != nil:
		s.differs(fmt.Errorf("the server has other rows at index %d", m.sent))
	case m.index < m.sent && current.Sub(s.reached) > indexMargin: // it has no digest of an index that it has lost
		s.differs(fmt.Errorf("the server is current at index %d, and the copy is at %d", m.index, m.sent))
	}
}

// differs notes that our rows are not those of the server.
func (s *stream) differs(how error) {
	if s.view.setDifference(how) {
		s.view.cfg.Metrics.Differed()
		s.view.cfg.Logger.Warn("copy of the catalog differs from the server's; it answers until it is reloaded", "server", s.server, "difference", how)
	}
}

// repair returns the error that ends the feed for a reload, if our rows differ and one is due. Until then the feed goes on.
func (s *stream) repair() error {
	how := s.view.Status().Difference
	if how == nil {
		return nil
	}
	r := &s.repairs
	switch since := time.Since(r.last); {
	case since < r.pause:
		return nil
	case since > 2*maxRepairPause:
		r.pause = 0
	}
	r.last, r.pause = time.Now(), min(max(2*r.pause, firstRepairPause), maxRepairPause)
	return fmt.Errorf("%w: %w", errResync, how)
}

// setDifference keeps how the copy differs, nil if it does not. It reports whether a difference is new.
func (v *View) setDifference(how error) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.standing.status
	isNew := how != nil && s.Difference == nil
	if s.Difference = how; isNew {
		s.Differences, s.LastDifference = s.Differences+1, time.Now()
	}
	return isNew
}
