package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

// KeeperConfig says which snapshots a Keeper makes, and where. All fields are needed.
type KeeperConfig struct {
	// Dir is this agent's own, made if missing. Files in it that a keeper did not make are left alone.
	Dir string
	// Interval from one snapshot to the next. A state that has not moved since the last one is not written again.
	Interval time.Duration
	// Retain is how many snapshots are kept, at least 1; older ones are deleted.
	Retain int
	// Snapshot returns the state.
	Snapshot func() *state.Snapshot
	// Leading reports whether this agent leads. Those that do not make no snapshots.
	Leading func() bool
	// About is what the state does not know of itself. Created is filled in.
	About func() About
	// Failed is told after each turn whether it failed.
	Failed func(bool)
	Logger *slog.Logger
}

// Keeper makes snapshots from time to time while its agent leads.
type Keeper struct{ cfg KeeperConfig }

// NewKeeper checks a configuration and makes the directory.
func NewKeeper(cfg KeeperConfig) (*Keeper, error) {
	switch {
	case cfg.Dir == "":
		return nil, errors.New("snapshots: the directory is missing")
	case cfg.Interval <= 0:
		return nil, fmt.Errorf("snapshots: an interval of %v", cfg.Interval)
	case cfg.Retain < 1:
		return nil, fmt.Errorf("snapshots: %d are to be kept, the least is 1", cfg.Retain)
	}
	if err := atomicfile.Dir(cfg.Dir); err != nil {
		return nil, fmt.Errorf("snapshots: %w", err)
	}
	return &Keeper{cfg}, nil
}

// Run makes snapshots until ctx ends. The first one is due an interval after the
// newest that is there: an agent that is restarted often makes them all the same.
func (k *Keeper) Run(ctx context.Context) {
	timer := time.NewTimer(k.first())
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		pause := k.cfg.Interval
		err := k.turn(ctx)
		k.cfg.Failed(err != nil)
		if err != nil && ctx.Err() == nil {
			k.cfg.Logger.Error("periodic snapshot failed", "directory", k.cfg.Dir, "error", err)
			pause = min(pause, retryAfter)
		}
		timer.Reset(pause)
	}
}

// retryAfter is how long to wait after a failure, unless the interval is shorter.
const retryAfter = 5 * time.Minute

// first is how long to wait at the start.
func (k *Keeper) first() time.Duration {
	newest, err := newestIn(k.cfg.Dir)
	if err != nil || newest == nil { // the first turn meets the error again, and tells of it
		return k.cfg.Interval
	}
	// A clock that was set back must not put snapshots off for long.
	return min(max(time.Until(newest.at.Add(k.cfg.Interval)), 0), k.cfg.Interval)
}

// turn makes one snapshot if one is wanted, and deletes those that are too many then.
func (k *Keeper) turn(ctx context.Context) error {
	if !k.cfg.Leading() {
		return nil
	}
	if err := atomicfile.Dir(k.cfg.Dir); err != nil { // somebody may have deleted it
		return err
	}
	newest, err := newestIn(k.cfg.Dir)
	if err != nil {
		return err
	}
	snap := k.cfg.Snapshot()
	if newest != nil && newest.index == snap.Index && k.whole(newest.name()) {
		return nil
	}
	about := k.cfg.About()
	about.Created = time.Now()
	file := kept{index: snap.Index, at: about.Created.UTC().Truncate(time.Second)}
	var m Meta
	err = atomicfile.ReplaceBy(filepath.Join(k.cfg.Dir, file.name()), func(w io.Writer) (err error) {
		m, err = Write(&interruptible{ctx, w}, snap, about)
		return err
	})
	if err != nil {
		return err
	}
	better, err := k.better(m)
	if err != nil {
		return err
	}
	if better != nil {
		k.cfg.Logger.Warn("periodic snapshot has less than an older one, which is not deleted: was the cluster built anew, or restored?",
			"file", file.name(), "index", m.Index, "older", better.name())
	}
	k.cfg.Logger.Info("periodic snapshot written", "file", file.name(), "index", m.Index, "state_bytes", m.StateBytes)
	return k.prune(file, better)
}

// better returns the newest of the snapshots that hold what a new one lacks; nil: there is none.
func (k *Keeper) better(m Meta) (*kept, error) {
	files, err := listKept(k.cfg.Dir)
	if err != nil {
		return nil, err
	}
	for _, f := range slices.Backward(files) {
		old, err := metaOf(filepath.Join(k.cfg.Dir, f.name()))
		if err == nil && m.lacks(old) {
			return &f, nil
		}
	}
	return nil, nil
}

// whole verifies a snapshot that is to stand for the present state. One that is damaged is renamed.
func (k *Keeper) whole(name string) bool {
	path := filepath.Join(k.cfg.Dir, name)
	f, err := os.Open(path)
	if err == nil {
		_, err = Verify(f, nil)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		atomicfile.GiveUp(k.cfg.Logger, path, "this backup; a new one is written", err)
	}
	return err == nil
}

// prune deletes the oldest snapshots, but never the one just made, whatever the clock says, nor a
// better one, which may be nil.
func (k *Keeper) prune(made kept, better *kept) error {
	files, err := listKept(k.cfg.Dir)
	if err != nil {
		return err
	}
	if better != nil {
		files = slices.DeleteFunc(files, func(f kept) bool { return f == *better })
	}
	left := len(files)
	for _, f := range files { // the oldest first
		if left <= k.cfg.Retain {
			break
		}
		if f == made {
			continue
		}
		if err := atomicfile.Remove(filepath.Join(k.cfg.Dir, f.name())); err != nil {
			return err
		}
		left--
	}
	return nil
}

// interruptible is a writer that fails when its context has ended, so that stopping does not wait for a large snapshot.
type interruptible struct {
	ctx context.Context
	w   io.Writer
}

// Write implements io.Writer.
func (i *interruptible) Write(b []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.w.Write(b)
}
