// Package watches runs the watches of the agent's configuration and passes their results to scripts or HTTP endpoints.
package watches

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/watch"
	"muster/cmd/internal/config"
)

// Manager runs the configured watches. It is safe for concurrent use.
type Manager struct {
	dir       string // where each watch saves what it has handled; empty: nothing is saved
	newClient func(token acl.Secret) (*client.Client, error)
	log       *slog.Logger

	mu      sync.Mutex
	running map[string]*runningWatch // by name
}

type runningWatch struct {
	token  acl.Secret // the token it reads with
	cancel context.CancelFunc
	done   chan struct{}
}

// debounce is how long a watch waits for further changes before its handler runs.
const debounce = 100 * time.Millisecond

// New returns a Manager without watches. dir must exist or be empty. newClient returns a client of this agent's HTTP API
// for a watch's token, which may be empty; it is called for each read.
func New(dir string, newClient func(token acl.Secret) (*client.Client, error), log *slog.Logger) *Manager {
	return &Manager{dir: dir, newClient: newClient, log: log, running: map[string]*runningWatch{}}
}

func (m *Manager) reader(token acl.Secret) watch.Reader {
	return func(ctx context.Context, r watch.Request, index uint64) ([]byte, uint64, error) {
		c, err := m.newClient(token)
		if err != nil {
			return nil, 0, err
		}
		return c.Blocking(ctx, client.Read{Path: r.Path, Name: r.Name, Key: r.Key, Query: r.Query}, index)
	}
}

// Set starts and stops watches to match a configuration. Unchanged watches keep running. Set waits for the handlers of
// removed watches.
func (m *Manager) Set(wanted []config.Watch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := map[string]config.Watch{}
	for _, def := range wanted {
		next[def.Name()] = def
	}
	for name, r := range m.running {
		if def, keep := next[name]; !keep || def.Token != r.token {
			r.cancel()
			<-r.done
			delete(m.running, name)
		}
	}
	for name, def := range next {
		if m.running[name] == nil {
			m.running[name] = m.start(name, def)
		}
	}
	m.removeStale(next)
}

// Close stops all watches and waits for their handlers.
func (m *Manager) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		r.cancel()
	}
	for _, r := range m.running {
		<-r.done
	}
	m.running = map[string]*runningWatch{}
}

func (m *Manager) start(name string, def config.Watch) *runningWatch {
	ctx, cancel := context.WithCancel(context.Background())
	r := &runningWatch{token: def.Token, cancel: cancel, done: make(chan struct{})}
	log := m.log.With("watch", def.Plan.Type, "of", def.Plan.Key+def.Plan.Prefix+def.Plan.Service+def.Plan.Name)
	h := newHandler(def, log)
	run := watch.Watch{
		Plan: def.Plan, Read: m.reader(def.Token), Handle: h.handle, Debounce: debounce,
		Failed: func(err error, times int) error {
			if times == 1 { // log only the first of a series of failures
				log.Warn("watch failed, trying again", "error", err)
			}
			return nil
		},
	}
	if m.dir != "" {
		run.File = filepath.Join(m.dir, name)
		run.Damaged = func(err error) {
			atomicfile.GiveUp(log, run.File, "what the watch has handled already; its handler runs again", err)
		}
	}
	go func() {
		defer close(r.done)
		defer h.close()
		_ = run.Run(ctx) // neither Handle nor Failed returns an error
	}()
	return r
}

// removeStale deletes the saved state of watches that are no longer configured.
func (m *Manager) removeStale(wanted map[string]config.Watch) {
	if m.dir == "" {
		return
	}
	entries, err := os.ReadDir(m.dir)
	if err != nil {
		m.log.Warn("cannot list the saved state of watches", "error", err)
		return
	}
	for _, e := range entries {
		if _, keep := wanted[e.Name()]; keep || strings.HasPrefix(e.Name(), ".") || strings.HasSuffix(e.Name(), atomicfile.DamagedSuffix) {
			continue
		}
		if err := atomicfile.Remove(filepath.Join(m.dir, e.Name())); err != nil {
			m.log.Warn("cannot delete the saved state of a removed watch", "error", err)
		}
	}
}
