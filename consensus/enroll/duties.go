package enroll

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"muster/catalog/pkg/throttle"
	"muster/catalog/pkg/wait"
	"muster/consensus/clock"
)

// Duties is what a server does for trust besides answering hosts. All fields are required.
type Duties struct {
	*Pools
	DataDir string
	Raft    Raft
	Linker  *Linker
	Clock   *clock.Common
	Logger  *slog.Logger
}

// Found commits the first rows of a cluster that `muster init` has prepared, if there is one. HTTP must not be open yet,
// because anyone could bootstrap the ACLs of a cluster that has not been founded.
func (d *Duties) Found() error {
	path := FoundingIn(d.DataDir)
	if path == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), foundingTimeout)
	defer cancel()
	if err := CommitFounding(ctx, path, d.Raft, d.Node.Snapshot); err != nil {
		return fmt.Errorf("found the cluster: %w", err)
	}
	return nil
}

// Lead runs the leader's duties, until ctx ends.
func (d *Duties) Lead(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	if d.WAN != nil && d.Certs != nil {
		work.Go(func() { d.Linker.Run(ctx) })
	}
	work.Go(func() {
		Replacer{Raft: d.Raft, Node: d.Node, Behind: d.Linker.Behind, Logger: d.Logger}.Run(ctx)
	})
	AbsenceWatch{Raft: d.Raft, Snapshot: d.Node.Snapshot, Members: d.Node.Members, Now: d.Clock.Now, Logger: d.Logger}.Run(ctx)
}

// FoundingIn returns the path of the [FoundingFile] in a data directory, or "" if there is none.
func FoundingIn(dataDir string) string {
	path := filepath.Join(dataDir, FoundingFile)
	if _, err := os.Stat(path); err != nil || dataDir == "" {
		return ""
	}
	return path
}

// foundingTimeout is how long a single server may take to elect itself and commit the first rows.
const foundingTimeout = time.Minute

// LeadEnrolment takes the leadership from servers that have not enrolled, until ctx ends. Only an enrolled leader can
// commit the CA, and knows the settings for other hosts.
func (d *Duties) LeadEnrolment(ctx context.Context, takeLeadership func(context.Context) error) {
	log, failures := d.Logger, throttle.Log{Interval: time.Minute}
	for wait.Sleep(ctx, 250*time.Millisecond) == nil {
		var err error
		leader, known := d.LAN.Member(d.Node.ServerNamed(d.Raft.Leader()))
		if path := FoundingIn(d.DataDir); path != "" && d.Raft.IsLeader() {
			err = CommitFounding(ctx, path, d.Raft, d.Node.Snapshot)
		} else if known && leader.Tags[Tag] == "" {
			err = takeLeadership(ctx)
		}
		if err != nil && ctx.Err() == nil && failures.Allow() {
			log.Warn("other hosts cannot enroll yet, trying again", "error", err)
		}
	}
}

// WatchRevocations calls recheck to abort the connections of hosts when they are revoked, until ctx ends.
func (d *Duties) WatchRevocations(ctx context.Context, recheck func()) {
	for {
		changed := d.Node.Snapshot().TrustChanged()
		recheck()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
