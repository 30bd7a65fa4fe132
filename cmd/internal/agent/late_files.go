package agent

import (
	"context"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
)

// lateFileInterval is the time between two looks for a file that the start could not use.
const lateFileInterval = 500 * time.Millisecond

// awaitMissingFiles restarts the agent in its process when the files that its start has missed are there. A reload would
// not do, because the settings that have waited with them may need a restart.
func (a *Agent) awaitMissingFiles(ctx context.Context, arrival *config.Arrival) {
	for wait.Sleep(ctx, lateFileInterval) == nil {
		if len(a.config().Origin.Mistakes) == 0 && !a.cfgFiles.HasFormerSettings() {
			return // a reload has come first
		}

		if next, ok := arrival.Look(a.opts.LoadConfig); ok {
			a.logs.Info("the missing files are there, so the agent starts again with its present files")
			a.restart(next)
			return
		}
	}
}

// awaitHTTPSCertificate opens HTTPS as soon as its certificate can be used.
func (a *Agent) awaitHTTPSCertificate(ctx context.Context) {
	for a.config().ClosedHTTPS != nil && wait.Sleep(ctx, lateFileInterval) == nil {
		a.tryToOpenHTTPS()
	}
}

func (a *Agent) tryToOpenHTTPS() {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()

	if err := a.certs.HTTPS.Reload(); err != nil {
		return // the mistake of the start stays on report
	}

	next := *a.config()
	next.ClosedHTTPS = nil
	a.cfg.Store(&next)
	a.listeners.Wake()
	a.logs.Info("the certificate of HTTPS can be used, so HTTPS opens")
}
