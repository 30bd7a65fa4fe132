package agent

import (
	"context"
	"fmt"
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
type watches struct {
	dir  string // where each watch saves what it has handled; empty: nothing is saved
	read func(token acl.Secret) watch.Reader
	log  *slog.Logger

	mu      sync.Mutex
	running map[string]*runningWatch // by name
}

type runningWatch struct {
	token  acl.Secret // the token it reads with
	cancel context.CancelFunc
	done   chan struct{}
}

// debounce is how long a watch waits for further changes before its handler runs.
const watchDebounce = 100 * time.Millisecond

// buildWatches prepares the directory of watches. They read as clients of this agent do.
func (a *Agent) buildWatches(cfg *config.Config) error {
	a.watches = &watches{
		dir: under(cfg.DataDir, "watches"), running: map[string]*runningWatch{}, log: a.logs.With("component", "watch"),
		read: func(token acl.Secret) watch.Reader {
			return func(ctx context.Context, r watch.Request, index uint64) ([]byte, uint64, error) {
				secret := string(token)
				if secret == "" && a.access != nil {
					secret = string(a.access.tokens.current().Default)
				}
				self, err := a.self(secret)
				if err != nil {
					return nil, 0, err
				}
				return self.Blocking(ctx, client.Read{Path: r.Path, Name: r.Name, Key: r.Key, Query: r.Query}, index)
			}
		},
	}
	if a.watches.dir == "" {
		return nil
	}
	if err := atomicfile.Dir(a.watches.dir); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}

// selfClient returns an in-process client of this agent's HTTP API.
func (a *Agent) self(token string) (*client.Client, error) {
	return client.New(client.Config{Via: a.http.Passed(), Token: token})
}

// Set starts and stops watches to match a configuration. Unchanged watches keep running. Set waits for the handlers of
// removed watches.
func (w *watches) set(wanted []config.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := map[string]config.Watch{}
	for _, def := range wanted {
		next[def.Name()] = def
	}
	for name, r := range w.running {
		if def, stays := next[name]; !stays || def.Token != r.token {
			r.cancel()
			<-r.done
			delete(w.running, name)
		}
	}
	for name, def := range next {
		if w.running[name] == nil {
			w.running[name] = w.start(name, def)
		}
	}
	w.forget(next)
}

// Close stops all watches and waits for their handlers.
func (w *watches) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.running {
		r.cancel()
	}
	for _, r := range w.running {
		<-r.done
	}
	w.running = map[string]*runningWatch{}
}

func (w *watches) start(name string, def config.Watch) *runningWatch {
	ctx, cancel := context.WithCancel(context.Background())
	r := &runningWatch{token: def.Token, cancel: cancel, done: make(chan struct{})}
	log := w.log.With("watch", def.Plan.Type, "of", def.Plan.Key+def.Plan.Prefix+def.Plan.Service+def.Plan.Name)
	handler := newWatchHandler(def, log)
	run := watch.Watch{
		Plan: def.Plan, Read: w.read(def.Token), Handle: handler.handle, Debounce: watchDebounce,
		Failed: func(err error, times int) error {
			if times == 1 { // log only the first of a series of failures
				log.Warn("watch failed, trying again", "error", err)
			}
			return nil
		},
	}
	if w.dir != "" {
		run.File = filepath.Join(w.dir, name)
		run.Damaged = func(err error) {
			atomicfile.GiveUp(log, run.File, "what the watch has handled already; its handler runs again", err)
		}
	}
	go func() {
		defer close(r.done)
		defer handler.close()
		_ = run.Run(ctx) // neither Handle nor Failed returns an error
	}()
	return r
}

// removeStale deletes the saved state of watches that are no longer configured.
func (w *watches) forget(wanted map[string]config.Watch) {
	if w.dir == "" {
		return
	}
	entries, err := os.ReadDir(w.dir)
	if err != nil {
		w.log.Warn("former watches stay on disk", "error", err)
		return
	}
	for _, e := range entries {
		if _, stays := wanted[e.Name()]; stays || strings.HasPrefix(e.Name(), ".") || strings.HasSuffix(e.Name(), atomicfile.DamagedSuffix) {
			continue
		}
		if err := atomicfile.Remove(filepath.Join(w.dir, e.Name())); err != nil {
			w.log.Warn("former watch stays on disk", "error", err)
		}
	}
}
