package consul

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

// MaxConns bounds the connections to Consul. It is half of Consul's default limit per client.
const MaxConns = 100

// consulSide is Consul's catalog, accessed through one of its agents.
type consulSide struct {
	api        *client.Client
	datacenter string // empty means the agent's own

	mu         sync.Mutex
	seen       view
	index      uint64          // index of seen
	generation int             // counts full reads
	err        error           // error of the last read
	changed    notify.Notifier // notified after each read or patch
}

func newConsulSide(api *client.Client, datacenter string) *consulSide {
	return &consulSide{api: api, datacenter: datacenter, err: errNoAnswer}
}

func (c *consulSide) current() (view, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen, c.changed.Changed()
}

// lastError returns why the current view is stale, or nil.
func (c *consulSide) lastError() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// set stores the result of a full read. It ignores a catalog that is older than the patched checks, because a newer one
// follows.
func (c *consulSide) set(hosts []Host, index uint64, reset bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		c.seen.known = false
	case index < c.index && !reset && c.seen.known:
		return
	default:
		c.seen.hosts, c.seen.known, c.index = hosts, true, index
		if reset {
			c.seen.resets++
		}
	}
	c.err = err
	c.generation++
	c.changed.Notify()
}

// nodesRoute returns the whole catalog at one index; Consul's UI uses it. One blocking query thus replaces one per
// service, and services never appear without their checks.
const nodesRoute = "/v1/internal/ui/nodes"

// maxCooldown bounds the pause that limits the CPU use of reading and comparing.
const maxCooldown = 200 * time.Millisecond

// Bounds of the backoff after a failure.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// follow reads Consul's catalog whenever it changes, until ctx ends. It reports the outcome of each attempt.
func (c *consulSide) follow(ctx context.Context, report func(error)) {
	r, index, past := newReader(), uint64(0), uint64(0)
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		hosts, at, cost, err := c.read(ctx, r, past)
		if ctx.Err() != nil {
			return
		}
		report(err)
		if err != nil {
			past = 0 // do not block on the retry: the next change may be far off
			c.set(nil, 0, false, err)
			if wait.Sleep(ctx, retry.Next()) != nil {
				return
			}
			continue
		}
		if at != index || c.lastError() != nil {
			c.set(hosts, at, at < index, nil)
		}
		index, past = at, at
		retry.Reset()
		// Pause for both sides: encoding costs Consul about as much as decoding costs us.
		if wait.Sleep(ctx, min(2*cost, maxCooldown)) != nil {
			return
		}
	}
}

// read blocks until the catalog is newer than index. It returns the catalog, its index and the decoding time.
func (c *consulSide) read(ctx context.Context, r *reader, index uint64) ([]Host, uint64, time.Duration, error) {
	body, at, err := c.api.Blocking(ctx, client.Read{Path: nodesRoute, Whole: true}, index)
	if err != nil {
		return nil, 0, 0, err
	}
	began := time.Now()
	hosts, err := r.read(body)
	if err != nil {
		return nil, 0, 0, fmt.Errorf("the answer of %s: %w", c.api.Addr(), err)
	}
	if len(hosts) == 0 {
		return nil, 0, 0, errors.New("the catalog of Consul is empty, without even its servers: it has lost its data, or the token lacks node_prefix \"\" read")
	}
	return hosts, at, time.Since(began), nil
}

// apply sends changes concurrently, roughly in order. Removals start after all registrations have finished.
func (c *consulSide) apply(ctx context.Context, changes []Change) error {
	removals := slices.IndexFunc(changes, func(c Change) bool { return c.Remove != nil })
	if removals < 0 {
		removals = len(changes)
	}
	var errs []error
	for _, part := range [][]Change{changes[:removals], changes[removals:]} {
		errs = append(errs, parallel(len(part), func(i int) error {
			route, body := part[i].request(c.datacenter)
			return c.api.Submit(ctx, route, body)
		})...)
	}
	return summarize(errs)
}

// A busy Consul needs half a second or more to send a catalog of 10,000 instances, but the list of critical checks is
// short. So failures and recoveries are read separately and patched into the last full catalog.

// nodeCheck is a check with the name of its node.
type nodeCheck struct {
	Node string
	wireCheck
}

type checkKey struct{ node, id string }

// maxRecovered bounds how many nodes one patch queries for checks that are no longer critical.
const maxRecovered = 32

// watchCritical reads the critical checks whenever checks change. It does not report errors, because follow sees and
// reports the same ones.
func (c *consulSide) watchCritical(ctx context.Context) {
	for index := uint64(0); ctx.Err() == nil; {
		checks, at, err := c.checks(ctx, client.Read{Path: "/v1/health/state/", Name: "critical"}, index)
		if err != nil {
			if wait.Sleep(ctx, lastRetry) != nil {
				return
			}
			continue
		}
		for ctx.Err() == nil && !c.patch(ctx, checks, at) {
		}
		index = at
	}
}

func (c *consulSide) checks(ctx context.Context, read client.Read, index uint64) (out []nodeCheck, at uint64, err error) {
	body, at, err := c.api.Blocking(ctx, read, index)
	if err == nil && body != nil {
		err = json.Unmarshal(body, &out)
	}
	return out, at, err
}

// patch applies the checks that are critical at index at to the view. It returns false if a full read replaced the view
// meanwhile.
func (c *consulSide) patch(ctx context.Context, critical []nodeCheck, at uint64) (done bool) {
	c.mu.Lock()
	seen, round, index := c.seen, c.generation, c.index
	c.mu.Unlock()
	if !seen.known || at <= index {
		return true // the full read has the change, or will
	}
	now := make(map[checkKey]nodeCheck, len(critical))
	for _, k := range critical {
		now[checkKey{catalog.Fold(k.Node), k.CheckID}] = k
	}
	hosts, asked, changed := slices.Clone(seen.hosts), 0, false
	for n := range hosts {
		h := &hosts[n]
		node := catalog.Fold(h.Node.Name)
		recovered := slices.ContainsFunc(h.Checks, func(k *catalog.Check) bool {
			_, still := now[checkKey{node, k.ID}]
			return k.Status == catalog.Critical && !still
		})
		if recovered && asked < maxRecovered {
			asked++
			all, _, err := c.checks(ctx, client.Read{Path: "/v1/health/node/", Name: h.Node.Name}, 0)
			if err != nil {
				return true
			}
			for _, k := range all {
				now[checkKey{node, k.CheckID}] = k
			}
		}
		for i, k := range h.Checks {
			if is, found := now[checkKey{node, k.ID}]; found && is.Status != string(k.Status) {
				if &h.Checks[0] == &seen.hosts[n].Checks[0] {
					h.Checks = slices.Clone(h.Checks)
				}
				h.Checks[i], changed = is.check(h.Node.Name), true
			}
		}
	}
	if !changed {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.generation != round {
		return false
	}
	c.seen.hosts, c.index = hosts, at
	c.changed.Notify()
	return true
}

// writers is the number of concurrent writes to Consul, which commits each change separately.
const writers = 32

// parallel calls do for each index below n, roughly in order, and returns the errors.
func parallel(n int, do func(int) error) []error {
	errs, next := make([]error, n), make(chan int)
	var work sync.WaitGroup
	for range min(writers, n) {
		work.Go(func() {
			for i := range next {
				errs[i] = do(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	work.Wait()
	return errs
}
