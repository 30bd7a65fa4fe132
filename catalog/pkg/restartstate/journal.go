// Package restartstate keeps a process's state across its restarts within one boot of the host.
//
// A [Journal] is one file of values by key. It survives kill -9, because a write is complete once the kernel has it. It
// is never synced, so a write costs microseconds. After a reboot the file is useless anyway, because the programs that
// it describes have died too.
package restartstate

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"muster/catalog/pkg/dirglob"
	"muster/catalog/pkg/notify"
)

const (
	// soonGap is the minimum time between writes for urgent changes.
	soonGap = 20 * time.Millisecond
	// laterGap is the same for less urgent changes, such as heartbeats.
	laterGap = time.Second
	// aliveInterval is how often an idle journal records that its process is alive.
	aliveInterval = 10 * time.Second
	// claimTimeout is how long the previous process's values are kept if nobody asks for them.
	claimTimeout = time.Minute
)

// Journal stores values. A nil Journal stores nothing. It is safe for concurrent use.
type Journal struct {
	file *file
	log  *slog.Logger
	away time.Duration
	// first means that the directory held no journal, not even from an earlier boot.
	first bool
	// newEpoch means that the directory held only journals of other epochs.
	newEpoch bool

	mu       sync.Mutex
	previous map[string]json.RawMessage // the previous process's values that nobody has asked for yet
	values   map[string]any             // current values, never modified
	changed  map[string]bool            // keys whose value is not in the file yet
	failing  bool                       // the last write failed and was logged

	soon, later chan struct{} // capacity 1
	done        chan struct{}
	closing     sync.Once
	writer      sync.WaitGroup
}

// Open opens the journal for an epoch, as returned by [Epoch], and removes those of other epochs. Without a directory
// or an epoch it returns a nil Journal. A damaged file is renamed and logged, and only its values are lost.
func Open(dir, epoch string, log *slog.Logger) (*Journal, error) {
	if dir == "" || epoch == "" {
		return nil, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	path := filepath.Join(dir, filePrefix+epoch)
	n, err := removeOthers(dir, path)
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	j := &Journal{
		first: n == 0, file: &file{path: path}, log: log, previous: map[string]json.RawMessage{}, values: map[string]any{}, changed: map[string]bool{},
		soon: make(chan struct{}, 1), later: make(chan struct{}, 1), done: make(chan struct{}),
	}
	previous, alive, err := j.file.load()
	switch {
	case err != nil:
		aside := filepath.Join(dir, damagedName)
		log.Error("state of checks from before the restart is not used: they start critical", "file", path, "moved_to", aside, "error", err)
		if err := os.Rename(path, aside); err != nil {
			return nil, fmt.Errorf("journal: %w", err)
		}
	case !alive.IsZero():
		j.previous = previous
		j.away = max(time.Since(alive), 0)
	default:
		j.newEpoch = !j.first
	}
	j.writer.Go(j.write)
	return j, nil
}

// removeOthers removes the journals of other epochs. It returns how many journals it found, including its own.
func removeOthers(dir, own string) (int, error) {
	all, err := dirglob.In(dir, filePrefix+"*")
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

// Away returns how long the journal was closed, to within about ten seconds. It is 0 if there was no previous process.
func (j *Journal) Away() time.Duration {
	if j == nil || j.away < aliveInterval {
		return 0
	}
	return j.away
}

// First reports whether the directory never held a journal, as after an upgrade from a release without one.
func (j *Journal) First() bool { return j != nil && j.first }

// NewEpoch reports whether the previous process is known to have run in another epoch, as before a boot.
func (j *Journal) NewEpoch() bool { return j != nil && j.newEpoch }

// previousValue returns the previous process's value for a key.
func (j *Journal) previousValue(key string) json.RawMessage {
	j.mu.Lock()
	defer j.mu.Unlock()
	raw, ok := j.previous[key]
	if !ok {
		return nil
	}
	delete(j.previous, key)
	j.values[key] = raw
	return raw
}

// set changes a key's value. Nil deletes it.
func (j *Journal) set(key string, value any, wake chan struct{}) {
	j.mu.Lock()
	delete(j.previous, key)
	if value == nil {
		delete(j.values, key)
	} else {
		j.values[key] = value
	}
	j.changed[key] = true
	j.mu.Unlock()
	notify.Signal(wake)
}

// Close writes the pending changes and stops the writer.
func (j *Journal) Close() error {
	if j == nil {
		return nil
	}
	j.closing.Do(func() { close(j.done) })
	j.writer.Wait()
	return nil
}

// write saves changes until the journal is closed. The first change after a quiet period is written immediately.
func (j *Journal) write() {
	defer j.file.close()
	claims := time.Now().Add(claimTimeout)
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
				j.dropUnclaimed()
			}
			j.flush()
			last = time.Now()
			next = last.Add(aliveInterval)
			timer.Reset(aliveInterval)
		}
	}
}

func (j *Journal) dropUnclaimed() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key := range j.previous {
		j.changed[key] = true
	}
	clear(j.previous)
}

// flush appends the changes, or rewrites the file if that is due.
func (j *Journal) flush() {
	j.mu.Lock()
	if len(j.changed)+len(j.values)+len(j.previous) == 0 {
		j.mu.Unlock()
		return // an agent without checks writes nothing
	}
	changed := make(map[string]any, len(j.changed))
	for key := range j.changed {
		changed[key] = j.values[key]
	}
	clear(j.changed)
	var all map[string]any
	if j.file.needsRewrite() {
		all = maps.Clone(j.values)
		for key, raw := range j.previous {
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
	if err != nil && !j.failing {
		j.log.Error("state of checks cannot be saved: a restart of the agent will lose it", "file", j.file.path, "error", err)
	}
	j.failing = err != nil
}

// Section is the part of a journal that holds values of one type.
type Section[T any] struct {
	journal *Journal
	name    string
}

// In returns the section with a name. Each name must be used with only one type. j may be nil.
func In[T any](j *Journal, name string) Section[T] { return Section[T]{j, name + "/"} }

// Previous returns the previous process's last value for a key. A value that this build cannot decode counts as missing.
func (s Section[T]) Previous(key string) (value T, ok bool) {
	if s.journal == nil {
		return value, false
	}
	raw := s.journal.previousValue(s.name + key)
	if raw == nil || json.Unmarshal(raw, &value) != nil {
		return *new(T), false
	}
	return value, true
}

// Keep writes a value within milliseconds. The value must not change afterwards.
func (s Section[T]) Keep(key string, value T) {
	if s.journal != nil {
		s.journal.set(s.name+key, value, s.journal.soon)
	}
}

// KeepLater writes a value within a second, together with others.
func (s Section[T]) KeepLater(key string, value T) {
	if s.journal != nil {
		s.journal.set(s.name+key, value, s.journal.later)
	}
}

// Forget removes a key.
func (s Section[T]) Forget(key string) {
	if s.journal != nil {
		s.journal.set(s.name+key, nil, s.journal.soon)
	}
}

// Fingerprint hashes a value, so that saved state is not applied to a different one.
func Fingerprint(v any) string {
	body, err := json.Marshal(v)
	if err != nil {
		return "" // matches no saved fingerprint
	}
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:8])
}
