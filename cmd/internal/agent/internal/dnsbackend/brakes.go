package dnsbackend

import (
	"context"
	"log/slog"

	"muster/catalog"
	"muster/catalog/state"
)

// WatchBrakes logs brakes that engage and end. Every agent does so, because brakes affect its answers.
func WatchBrakes(ctx context.Context, snapshot func() *state.Snapshot, log *slog.Logger, engaged func()) {
	known := map[string]catalog.Brake{}
	for {
		brakes, queryIndex := snapshot().Brakes()
		known = logBrakes(known, brakes, log, engaged)
		select {
		case <-ctx.Done():
			return
		case <-queryIndex.Changed:
		}
	}
}

// logBrakes logs how brakes differ from the known ones, and returns them by service.
func logBrakes(known map[string]catalog.Brake, brakes []*catalog.Brake, log *slog.Logger, engaged func()) map[string]catalog.Brake {
	now := make(map[string]catalog.Brake, len(brakes))
	for _, b := range brakes {
		now[b.Service] = *b
		was, old := known[b.Service]
		switch {
		case !old || was.Index != b.Index:
			engaged()
			log.Warn("brake on: too many instances failed together, so DNS keeps them", "service", b.Service,
				"failed", b.Failed, "of", b.Of, "allowed_percent", b.Percent, "index", b.Index)
			if b.Lifted {
				log.Warn("brake off: DNS leaves out failing instances", "service", b.Service)
			}
		case b.Lifted && !was.Lifted:
			log.Warn("brake off: DNS leaves out failing instances", "service", b.Service)
		}
	}
	for service, was := range known {
		if _, still := now[service]; !still {
			log.Info("brake ended", "service", service, "lifted", was.Lifted)
		}
	}
	return now
}
