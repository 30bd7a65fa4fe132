// Package restartstate keeps what a process knows for its next life on the same boot of the host.
//
// A [Journal] is one file of values by key. It survives kill -9, because a write is complete
// once the kernel has it. It is never synced to the disk: after a reboot the file is of no use,
// since the programs that its values are about have died too. So a write costs microseconds.
package restartstate

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// soonGap is the least time between two writes when a change must not be lost.
	soonGap = 20 * time.Millisecond
	// laterGap is the same for changes that are worth less, such as heartbeats.
	laterGap = time.Second
	// aliveEvery is how often an idle journal notes that its process is alive.
	aliveEvery = 10 * time.Second
	// claimTime is how long values of the former life wait for somebody to ask for them.
	claimTime = time.Minute
)

// Journal keeps values. A nil Journal keeps nothing. All methods are safe for concurrent use.
type Journal struct {
	file *file
	log  *slog.Logger
	away time.Duration
	// first: there was no journal in the directory, not even of an earlier boot.
	first bool

	mu       sync.Mutex
	former   map[string]json.RawMessage // values of the former life that nobody has asked for
	values   map[string]any             // current values, never modified
	changed  map[string]bool            // keys whose value the file does not have
	troubled bool                       // the last write failed, and the log says so

	soon, later chan struct{} // capacity 1
	done        chan struct{}
	closing     sync.Once
	writer      sync.WaitGroup
}

// Open opens the journal of this life in a directory, and removes those of earlier ones. life is
// the result of [Life]; without one nothing is kept, and the Journal is nil. A damaged file is set
// aside: the log says so, and only its values are lost.
func Open(dir, life string, log *slog.Logger) (*Journal, error) {
	if dir == "" || life == "" {
		return nil, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	path := filepath.Join(dir, filePrefix+life)
	n, err := removeOthers(dir, path)
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	j := &Journal{
		first: n == 0, file: &file{path: path}, log: log, former: map[string]json.RawMessage{}, values: map[string]any{}, changed: map[string]bool{},
		soon: make(chan struct{}, 1), later: make(chan struct{}, 1), done: make(chan struct{}),
	}
	former, alive, err := j.file.load()
	switch {
	case err != nil:
		aside := filepath.Join(dir, damagedName)
		log.Error("state of checks from before the restart is not used: they start critical", "file", path, "moved_to", aside, "error", err)
		if err := os.Rename(path, aside); err != nil {
			return nil, fmt.Errorf("journal: %w", err)
		}
	case !alive.IsZero():
		j.former = former
		j.away = max(time.Since(alive), 0)
	}
	j.writer.Go(j.write)
	return j, nil
}

// removeOthers removes the journals of earlier lives, and returns how many there were of any.
func removeOthers(dir, own string) (int, error) {
	all, err := filepath.Glob(filepath.Join(dir, filePrefix+"*"))
	if err != nil {
		return 0, err
	}
	for _, path := range all {
		if path == own {
			continue
		}
		if err := os.Remove(path); err != nil {
			return 0, err
		}
	}
	return len(all), nil
}

// Away is how long no process had the journal open, to about ten seconds. 0: there is no former life.
func (j *Journal) Away() time.Duration {
	if j == nil || j.away < aliveEvery {
		return 0
	}
	return j.away
}

// First reports whether no process has kept a journal here before, as after an upgrade from a
// release without one.
func (j *Journal) First() bool { return j != nil && j.first }

// recall returns the value that a key had in the former life.
func (j *Journal) recall(key string) json.RawMessage {
	j.mu.Lock()
	defer j.mu.Unlock()
	raw, ok := j.former[key]
	if !ok {
		return nil
	}
	delete(j.former, key)
	j.values[key] = raw
	return raw
}

// set changes the value of a key; nil removes it.
func (j *Journal) set(key string, value any, wake chan struct{}) {
	j.mu.Lock()
	delete(j.former, key)
	if value == nil {
		delete(j.values, key)
	} else {
		j.values[key] = value
	}
	j.changed[key] = true
	j.mu.Unlock()
	select {
	case wake <- struct{}{}:
	default: // asked already
	}
}

// Close writes what is left to write.
func (j *Journal) Close() error {
	if j == nil {
		return nil
	}
	j.closing.Do(func() { close(j.done) })
	j.writer.Wait()
	return nil
}

// write writes changes, the first after a quiet time at once, until the journal is closed.
func (j *Journal) write() {
	defer j.file.close()
	claims := time.Now().Add(claimTime)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var last time.Time
	next := time.Now()
	by := func(at time.Time) {
		if at.Before(next) {
			next = at
			timer.Reset(time.Until(at))
		}
	}
	for {
		select {
		case <-j.done:
			j.flush()
			return
		case <-j.soon:
			by(last.Add(soonGap))
		case <-j.later:
			by(last.Add(laterGap))
		case <-timer.C:
			if time.Now().After(claims) {
				j.forgetFormer()
			}
			j.flush()
			last = time.Now()
			next = last.Add(aliveEvery)
			timer.Reset(aliveEvery)
		}
	}
}

func (j *Journal) forgetFormer() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key := range j.former {
		j.changed[key] = true
	}
	clear(j.former)
}

// flush writes what changed, or everything where that is due.
func (j *Journal) flush() {
	j.mu.Lock()
	if len(j.changed)+len(j.values)+len(j.former) == 0 {
		j.mu.Unlock()
		return // an agent without checks leaves the disk alone
	}
	changed := make(map[string]any, len(j.changed))
	for key := range j.changed {
		changed[key] = j.values[key]
	}
	clear(j.changed)
	var all map[string]any
	if j.file.wantsAll() {
		all = maps.Clone(j.values)
		for key, raw := range j.former {
			all[key] = raw
		}
	}
	j.mu.Unlock()

	var err error
	if all != nil {
		err = j.file.replace(all, time.Now())
	} else {
		err = j.file.append(changed, time.Now())
	}
	if err != nil && !j.troubled {
		j.log.Error("state of checks cannot be saved: a restart of the agent will lose it", "file", j.file.path, "error", err)
	}
	j.troubled = err != nil
}
