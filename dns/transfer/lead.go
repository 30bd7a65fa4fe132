package transfer

import (
	"context"
	"sync"
	"time"

	"muster/catalog/command"
)

const (
	// applyTime bounds a command, and retryPause is the time after one that failed.
	applyTime  = 5 * time.Second
	retryPause = time.Second
)

// ahead notes that a secondary has a newer serial than the zones: the cluster was built anew, or an old state was restored.
func (s *Server) ahead(serial uint32) {
	select {
	case s.newer <- serial:
	default: // the next look finds it again
	}
}

// Run raises the serial above that of secondaries that have a newer one, until ctx ends. They would ignore all changes otherwise. The command
// compares again, so that a server that lags behind does no harm.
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
	ctx, cancel := context.WithTimeout(ctx, applyTime)
	defer cancel()
	return s.Raft.Apply(ctx, c)
}

// Lead does the duties of the leader until ctx ends: its settings are those of the zones, and it tells the secondaries of changes.
func (s *Server) Lead(ctx context.Context) {
	for ctx.Err() == nil {
		set := s.current.Load()
		within, cancel := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { s.shape(within, set) })
		for _, f := range s.followersOf(set) {
			work.Go(func() { f.run(within) })
		}
		select {
		case <-ctx.Done():
		case <-set.changed:
		}
		cancel()
		work.Wait()
		s.follow.clear()
	}
}

// shape keeps the settings in the catalog those of this server.
func (s *Server) shape(ctx context.Context, set *zones) {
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
