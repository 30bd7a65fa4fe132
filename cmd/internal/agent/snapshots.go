package agent

import (
	"context"
	"fmt"
	"io"

	"muster/catalog/archive"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/config"
)

// Snapshotter implements httpapi.Snapshotter. It is only used on servers.
type librarian Agent

// About implements httpapi.Snapshotter.
func (l *librarian) About() archive.About {
	cfg := l.cfg.Load()
	return archive.About{Term: l.replica.Term(), Datacenter: cfg.Datacenter, Node: cfg.NodeName, Build: l.opts.Version}
}

// Restore implements httpapi.Snapshotter.
func (l *librarian) Restore(ctx context.Context, state io.Reader) error {
	keys := l.state.Snapshot().ZoneKeySet()
	if err := l.replica.Restore(ctx, state); err != nil {
		return err
	}
	return l.keepZoneKeys(ctx, keys)
}

// Spool implements httpapi.Snapshotter.
func (l *librarian) Spool() string { return under(l.cfg.Load().DataDir, "spool") }

// buildSnapshots creates the spool directory for uploaded snapshots, and the keeper of periodic snapshots.
func (a *Agent) buildSnapshots(cfg *config.Config) error {
	if a.replica == nil {
		return nil
	}
	if dir := (*librarian)(a).Spool(); dir != "" {
		if err := atomicfile.Dir(dir); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
	}
	if cfg.SnapshotAgent.Interval <= 0 {
		return nil
	}
	var err error
	a.keeper, err = archive.NewKeeper(archive.KeeperConfig{
		Dir: cfg.SnapshotAgent.Directory, Interval: cfg.SnapshotAgent.Interval, Retain: cfg.SnapshotAgent.Retain,
		Snapshot: a.state.Snapshot, Leading: a.isLeader, About: (*librarian)(a).About,
		Failed: a.metrics.Cluster.BackupFailed,
		Logger: a.logs.With("component", "snapshots"),
	})
	return err
}
