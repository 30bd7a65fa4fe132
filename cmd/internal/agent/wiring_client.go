package agent

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus/transport"
)

// buildClient builds a client's view of the servers' catalog.
func (a *Agent) buildClient(cfg *config.Config) error {
	dialer := transport.NewDialer(a.transportConfig(cfg, ""))
	a.closers.add("dialer", dialer.Close)
	a.buildForwarder(cfg, dialer.DialContext)
	var err error
	a.view, err = a.newView(cfg, cfg.Datacenter)
	if err != nil {
		return err
	}
	a.state = a.view.State()
	a.state.KeepChanges(clientChanges)
	return nil
}

// clientChanges is how many bytes of recent changes a client keeps. It is small, because only HTTP streams read them.
const clientChanges = 1 << 20

// startClient begins to follow the servers.
func (a *Agent) startClient() error {
	a.background("view", a.view.Run)
	return nil
}

// viewDir holds the copies of views, in the data directory.
const viewDir = "view"

// prepareViews makes the directory for views, without what a crash left in it.
func prepareViews(dataDir string) error {
	dir := under(dataDir, viewDir)
	if dir == "" {
		return nil
	}
	if err := atomicfile.Dir(dir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}

// newView returns a view of a datacenter's catalog that is saved on disk.
func (a *Agent) newView(cfg *config.Config, dc string) (*view.View, error) {
	file := ""
	if cfg.DataDir != "" {
		file = filepath.Join(cfg.DataDir, viewDir, dc)
	}
	return view.New(view.Config{
		File: file, Datacenter: dc, // no maximum age: DNS decides what is too stale
		Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
			return a.forwarder.Feed(ctx, dc, since, copied)
		},
		Logger: a.logs.With("component", "view", "datacenter", dc), Metrics: a.metrics.View,
	})
}
