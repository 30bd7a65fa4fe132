package consul

import (
	"context"
	"slices"
	"sync"

	"muster/catalog/client"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/parallel"
)

// MaxConns bounds the connections to Consul. It is half of Consul's default limit per client.
const MaxConns = 100

// consulSide is Consul's catalog, accessed through one of its agents. follow keeps its view current.
type consulSide struct {
	api        *client.Client
	datacenter string // empty means the agent's own
	own        ownServers

	mu      sync.Mutex
	seen    view
	changed notify.Notifier // notified when seen is replaced
	written []string        // nodes that apply has changed, and follow has not read since
	wrote   notify.Notifier // notified when written grows
}

func newConsulSide(api *client.Client, datacenter string, own ownServers) *consulSide {
	return &consulSide{api: api, datacenter: datacenter, own: own}
}

func (c *consulSide) current() (view, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen, c.changed.Changed()
}

func (c *consulSide) publish(v view) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = v
	c.changed.Notify()
}

// takeWritten returns the nodes that were written since the last call, and a channel that is closed by the next write.
func (c *consulSide) takeWritten() ([]string, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := c.written
	c.written = nil
	return names, c.wrote.Changed()
}

// apply sends changes concurrently, roughly in order. Removals start after all registrations have finished.
func (c *consulSide) apply(ctx context.Context, changes []Change) error {
	if err := c.own.checkOtherSide(ctx, c.api); err != nil {
		return err
	}

	removals := slices.IndexFunc(changes, func(c Change) bool { return c.Remove != nil })
	if removals < 0 {
		removals = len(changes)
	}
	var errs []error
	for _, part := range [][]Change{changes[:removals], changes[removals:]} {
		errs = append(errs, parallel.Map(len(part), writers, func(i int) error {
			return part[i].Submit(ctx, c.api, c.datacenter)
		})...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range changes {
		if errs[i] == nil {
			c.written = append(c.written, changes[i].node())
		}
	}
	c.wrote.Notify()
	return summarize(errs)
}

// writers is the number of concurrent requests to Consul, which commits each change separately.
const writers = 32
