package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

// KeeperConfig configures periodic snapshots. All fields are required.
type KeeperConfig struct {
	// Dir belongs to this agent and is created if missing. Other files in it are left alone.
	Dir string
	// Interval is the time between snapshots. An unchanged state is not written again.
	Interval time.Duration
	// Retain is how many snapshots are kept, at least 1.
	Retain int
	// StartedEmpty says that this server had no state at its start.
	StartedEmpty bool
	// Snapshot returns the state.
	Snapshot func() *state.Snapshot
	// Leading reports whether this agent is the leader, and has applied its log. Only then does it write snapshots.
	Leading func() bool
	// About returns the snapshot's metadata. The Keeper sets Created.
	About func() About
	// Failed receives the outcome of each attempt.
	Failed func(bool)
	Logger *slog.Logger
}

// Keeper writes periodic snapshots while its agent is the leader.
type Keeper struct{ cfg KeeperConfig }

// NewKeeper validates the configuration and creates the directory.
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

// Run writes snapshots until ctx ends. One is due an interval after the newest existing file, so restarts and
// elections neither prevent snapshots nor add any. A snapshot stays due until this agent leads.
func (k *Keeper) Run(ctx context.Context) {
	timer := time.NewTimer(k.untilDue())
	defer timer.Stop()

	started := time.Now()
	followed := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}

		if !k.cfg.Leading() {
			k.cfg.Failed(false)
			followed = true
			timer.Reset(leaderPoll)
			continue
		}
		if followed { // the former leader may write to the same directory
			followed = false
			timer.Reset(k.untilDue())
			continue
		}
		if rest := k.cfg.Interval - time.Since(started); rest > 0 && k.mayAwaitRestore() {
			timer.Reset(rest)
			continue
		}

		pause := k.cfg.Interval
		err := k.runOnce(ctx)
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

// leaderPoll is how often an agent with a due snapshot checks whether it leads.
const leaderPoll = time.Second

// mayAwaitRestore reports whether this server may have lost its data. It then writes no snapshot in its first interval.
//
// The operator of a lost cluster starts an empty server, perhaps restarts it, and restores the newest file. That file
// must not be a snapshot of the empty server.
func (k *Keeper) mayAwaitRestore() bool {
	if k.cfg.StartedEmpty {
		return true
	}

	own := extentOf(k.cfg.Snapshot())
	last := k.lastWritten()
	if last == nil {
		return own.empty // the backups may be elsewhere
	}

	path := filepath.Join(k.cfg.Dir, last.name())
	m, err := metaOf(path)
	return err == nil && own.losesDataOf(m, path) // a damaged file cannot be restored
}

// untilDue returns the time until the newest snapshot is an interval old, or 0 if there is none.
func (k *Keeper) untilDue() time.Duration {
	last := k.lastWritten()
	if last == nil {
		return 0
	}
	return max(k.cfg.Interval-time.Since(last.at), 0)
}

// lastWritten returns the snapshot with the latest date, or nil.
func (k *Keeper) lastWritten() *periodicFile {
	files, err := listPeriodic(k.cfg.Dir, 0)
	if err != nil { // the attempt hits the same error and logs it
		return nil
	}

	// A date in the future must not delay snapshots at each restart.
	for _, f := range slices.Backward(files) {
		if time.Since(f.at) >= 0 {
			return &f
		}
	}
	return nil
}

// runOnce writes a snapshot if one is needed, and then deletes the surplus.
func (k *Keeper) runOnce(ctx context.Context) error {
	if err := atomicfile.Dir(k.cfg.Dir); err != nil { // it may have been deleted
		return err
	}
	snap := k.cfg.Snapshot()
	newest, err := newestIn(k.cfg.Dir, snap.Index)
	if err != nil {
		return err
	}
	if newest != nil && newest.index == snap.Index && k.verify(newest.name()) {
		return nil
	}
	about := k.cfg.About()
	about.Created = time.Now()
	file := periodicFile{index: snap.Index, at: about.Created.UTC().Truncate(time.Second)}
	var m Meta
	err = atomicfile.ReplaceBy(filepath.Join(k.cfg.Dir, file.name()), func(w io.Writer) (err error) {
		m, err = Write(&interruptible{ctx, w}, snap, about)
		return err
	})
	if err != nil {
		return err
	}
	protected, err := k.newestWithMoreData(extentOf(snap))
	if err != nil {
		return err
	}
	if protected != nil {
		k.cfg.Logger.Warn("periodic snapshot has less data than an older one, which is kept; the cluster may have been rebuilt or restored",
			"file", file.name(), "index", m.Index, "older", protected.name())
	}
	k.cfg.Logger.Info("periodic snapshot written", "file", file.name(), "index", m.Index, "state_bytes", m.StateBytes)
	return k.prune(file, protected)
}

// newestWithMoreData returns the newest snapshot that has data which made lacks, or nil.
//
// It prefers any full snapshot to an empty one. An operator may need two attempts to rebuild a lost cluster, and the
// empty snapshots of the first attempt are then the newest.
func (k *Keeper) newestWithMoreData(made extent) (*periodicFile, error) {
	files, err := listPeriodic(k.cfg.Dir, made.index)
	if err != nil {
		return nil, err
	}

	// The last snapshot of a lost cluster is worth most. Its first ones may have an index that this cluster has passed,
	// and they too have more data than an empty cluster.
	beyond := slices.DeleteFunc(slices.Clone(files), func(f periodicFile) bool { return f.index <= made.index })
	files = slices.Concat(files[len(beyond):], beyond)

	var newestEmpty *periodicFile
	for _, f := range slices.Backward(files) {
		path := filepath.Join(k.cfg.Dir, f.name())
		old, err := metaOf(path)
		if err != nil || !made.losesDataOf(old, path) {
			continue
		}

		if !isKnownEmpty(old, path) {
			return &f, nil
		}
		newestEmpty = cmp.Or(newestEmpty, &f)
	}
	return newestEmpty, nil
}

// verify checks an existing snapshot before it is reused for the current state. It renames a damaged one.
func (k *Keeper) verify(name string) bool {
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

// prune deletes the oldest snapshots. It never deletes the one just made, whatever the clock says, nor protected, which
// may be nil.
func (k *Keeper) prune(made periodicFile, protected *periodicFile) error {
	files, err := listPeriodic(k.cfg.Dir, made.index)
	if err != nil {
		return err
	}
	if protected != nil {
		files = slices.DeleteFunc(files, func(f periodicFile) bool { return f == *protected })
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

// interruptible is a writer that fails once its context ends, so that shutdown does not wait for a large snapshot.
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

// periodicFile is a periodic snapshot, as described by its file name.
type periodicFile struct {
	index uint64
	at    time.Time // in UTC, whole seconds
}

const nameTimeLayout = "20060102T150405Z"

var periodicName = regexp.MustCompile(`^muster-(0|[1-9][0-9]*)-([0-9]{8}T[0-9]{6}Z)\.snap$`)

func (f periodicFile) name() string {
	return fmt.Sprintf("muster-%d-%s.snap", f.index, f.at.Format(nameTimeLayout))
}

// compare orders two snapshots by age, given the index that the state has reached.
//
// The index decides, because a date may be wrong: snapshots from a clock that was ahead would otherwise count as the
// newest, and push out all real ones. An index beyond the state's is from before the cluster was rebuilt. Those
// snapshots come first, by their dates.
func (f periodicFile) compare(o periodicFile, reached uint64) int {
	byDate := f.at.Compare(o.at)
	byIndex := cmp.Compare(f.index, o.index)

	switch {
	case f.index > reached && o.index > reached:
		return cmp.Or(byDate, byIndex)
	case f.index > reached || o.index > reached:
		return -byIndex
	}
	return cmp.Or(byIndex, byDate)
}

// parsePeriodicName parses a file name. It returns false for other files.
func parsePeriodicName(name string) (periodicFile, bool) {
	parts := periodicName.FindStringSubmatch(name)
	if parts == nil {
		return periodicFile{}, false
	}
	index, err := strconv.ParseUint(parts[1], 10, 64)
	if err != nil {
		return periodicFile{}, false
	}
	at, err := time.Parse(nameTimeLayout, parts[2])
	return periodicFile{index: index, at: at}, err == nil
}

// listPeriodic returns a directory's periodic snapshots, oldest first. reached is the index of the state.
func listPeriodic(dir string, reached uint64) ([]periodicFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []periodicFile
	for _, e := range entries {
		if f, ok := parsePeriodicName(e.Name()); ok && e.Type().IsRegular() {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b periodicFile) int { return a.compare(b, reached) })
	return files, nil
}

// Newest returns the index and time of a directory's newest periodic snapshot, given the index that the state has
// reached. The time is zero if there is none.
func Newest(dir string, reached uint64) (index uint64, made time.Time, err error) {
	newest, err := newestIn(dir, reached)
	if err != nil || newest == nil {
		return 0, time.Time{}, err
	}
	return newest.index, newest.at, nil
}

// newestIn returns a directory's newest periodic snapshot, or nil.
func newestIn(dir string, reached uint64) (*periodicFile, error) {
	files, err := listPeriodic(dir, reached)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	return &files[len(files)-1], nil
}
