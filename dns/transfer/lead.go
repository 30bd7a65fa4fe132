package transfer

import (
	"context"
	"sync"
	"time"

	"muster/catalog/command"
)

const (
	// applyTimeout limits a raft command, and retryPause is the delay after a failed one.
	applyTimeout = 5 * time.Second
	retryPause   = time.Second
)

// reportAhead reports that a secondary's serial is newer than ours. That happens after the cluster was rebuilt or
// restored.
func (s *Server) reportAhead(serial uint32) {
	select {
	case s.newer <- serial:
	default: // the next poll reports it again
	}
}

// Run raises the serial above any newer serial that a secondary reports, until ctx ends. The secondary would otherwise
// ignore all changes. The command compares the serials again, so a lagging server does no harm.
func (s *Server) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case above := <-s.newer:
			res, err := s.apply(ctx, &command.RaiseSerial{Above: above})
			switch {
			case err != nil:
				s.Logger.Warn("cannot raise the serial of the zones above that of a secondary", "serial", above, "error", err)
			case res.OK:
				s.Logger.Warn("serial of the zones raised: a secondary had a newer one, from before the cluster was restored or built anew", "above", above)
			}
		}
	}
}

func (s *Server) apply(ctx context.Context, c command.Command) (command.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	return s.Raft.Apply(ctx, c)
}

// Lead runs the leader's duties until ctx ends. It publishes this server's zone settings and notifies the secondaries.
func (s *Server) Lead(ctx context.Context) {
	for ctx.Err() == nil {
		set := s.current.Load()
		within, cancel := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { s.publishSettings(within, set) })
		for _, f := range s.secondariesOf(set) {
			work.Go(func() { f.run(within) })
		}
		select {
		case <-ctx.Done():
		case <-set.changed:
		}
		cancel()
		work.Wait()
		s.tracked.clear()
	}
}

// publishSettings keeps the zone settings in the catalog equal to this server's.
func (s *Server) publishSettings(ctx context.Context, set *zones) {
	for ctx.Err() == nil {
		zone, changed := s.State.Snapshot().Zone()
		var retry <-chan time.Time
		if zone != nil && !zone.Settings.Equal(set.settings) {
			if _, err := s.apply(ctx, &command.SetZone{Settings: set.settings}); err != nil {
				if ctx.Err() == nil {
					s.Logger.Warn("cannot record the settings of the dns zones, trying again", "error", err)
				}
				retry = time.After(retryPause)
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}
