package configfiles

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
	"muster/consensus/certs"
)

const (
	// The files are polled, which also sees a link that changes its target. Looks are idleInterval apart, and lookInterval
	// while a file settles, so that two of them make the quietTime.
	idleInterval = wait.BeatPeriod
	lookInterval = 250 * time.Millisecond
	// quietTime is how long a file must stay the same before it adds or changes anything.
	quietTime = 500 * time.Millisecond
	// settleTime is how long a file must stay the same before it removes anything. A script may be rewriting it.
	settleTime = 5 * time.Second
)

// Follower reloads an agent when its config files or certificates change.
type Follower struct {
	Status *Status
	Lock   sync.Locker // keeps other reloads out
	// Apply makes a configuration the running one, all or nothing.
	Apply func(config.Config) error
	Beat  *wait.Beat // may be nil

	files, certs          changes
	tried                 *config.Files // at the last attempt
	settings, definitions losses
	waitedFor             []string // the files that were unsettled then
	unfinished            bool     // its result may change when one of them settles
	failingSince          time.Time
	reported              string // the last error that Status has got
}

// changes knows when files have changed.
type changes struct {
	seen *config.Files
	at   map[string]time.Time // by path
}

func (c *changes) look(now time.Time) {
	next := c.seen.Again()
	for _, path := range next.Changed(c.seen) {
		c.at[path] = now
	}
	c.seen = next
	maps.DeleteFunc(c.at, func(_ string, at time.Time) bool { return now.Sub(at) >= settleTime })
}

// within lists the files that have changed less than some time ago.
func (c *changes) within(d time.Duration, now time.Time) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.at)), func(path string) bool { return now.Sub(c.at[path]) >= d })
}

// Run follows the files until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	cfg := f.Status.Config()
	f.tried = cfg.Origin.Files
	f.files = changes{cfg.Origin.Files, map[string]time.Time{}}
	f.certs = changes{config.ReadFiles(certificateFiles(cfg)), map[string]time.Time{}}
	for wait.Sleep(ctx, f.pause()) == nil {
		f.look(time.Now())
	}
}

// pause returns the time until the next look.
func (f *Follower) pause() time.Duration {
	if len(f.files.at) > 0 || len(f.certs.at) > 0 {
		return lookInterval
	}
	return f.Beat.Until(idleInterval)
}

func certificateFiles(cfg *config.Config) (paths []string) {
	for _, c := range []certs.Config{cfg.RPCCerts(), cfg.HTTPSCerts(), cfg.DNSCerts()} {
		paths = append(paths, c.CAFile, c.CertFile, c.KeyFile)
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" })
}

func (f *Follower) look(now time.Time) {
	f.Lock.Lock() // before the reading, which must not be older than that of another reload
	defer f.Lock.Unlock()
	f.files.look(now)
	f.certs.look(now)
	running := f.Status.Config()
	unsettled := f.files.within(settleTime, now)
	ready, ok := f.files.seen.Ready(running.Origin.Files, f.files.within(quietTime, now), f.settings.observe(unsettled, now))
	if !ok {
		return
	}
	partial := len(ready.Changed(f.files.seen)) > 0
	if partial && (!f.failingSince.IsZero() || len(f.Status.Mistakes()) > 0) {
		return // the wrong file may be the one that is left out, and it may have checks for the others
	}
	differs := len(ready.Changed(running.Origin.Files)) > 0 || len(f.Status.Mistakes()) > 0
	changed := len(ready.Changed(f.tried)) > 0 && differs
	settled := f.unfinished && (!slices.Equal(unsettled, f.waitedFor) || f.definitions.takeDue(now))
	newCerts := len(f.certs.at) > 0 && len(f.certs.within(quietTime, now)) == 0
	f.tried, f.waitedFor = ready, unsettled
	if !changed && !settled && !newCerts {
		return
	}
	if newCerts {
		clear(f.certs.at)
	}
	next, err := f.Status.Load(ready.RefusingEmptied(running.Origin.Files))
	if err == nil {
		partial = next.KeepDefinitions(running, f.definitions.observe(unsettled, now)) || partial
		err = f.Apply(next)
	}
	f.unfinished = partial || err != nil
	if err != nil {
		f.failed(err, len(unsettled) == 0, now)
		return
	}
	f.failingSince, f.reported = time.Time{}, ""
	if !partial {
		f.Status.Reloaded(nil)
	}
}

// failed reports a refusal once it is clear that no half-written file is the cause.
func (f *Follower) failed(err error, settled bool, now time.Time) {
	if f.failingSince.IsZero() {
		f.failingSince = now
	}
	isNew := err.Error() != f.reported || len(f.Status.Mistakes()) == 0
	if isNew && (settled || now.Sub(f.failingSince) >= settleTime) {
		f.reported = err.Error()
		f.Status.Reloaded(err)
	}
}
