package consul

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/catalog/client"
)

// MaxConns is how many connections to Consul are open at most, half of what its agents allow a client.
const MaxConns = 100

// consul is the side of Consul, seen through one of its agents.
type consul struct {
	api        *client.Client
	datacenter string // empty: the agent's own

	mu      sync.Mutex
	seen    view
	index   uint64        // of what is seen
	round   int           // counts the catalogs that have come
	err     error         // of the last answer
	changed chan struct{} // closed with the next answer
}

func newConsul(api *client.Client, datacenter string) *consul {
	return &consul{api: api, datacenter: datacenter, err: errSilent, changed: make(chan struct{})}
}

func (c *consul) look() (view, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen, c.changed
}

// problem returns why the catalog that look returns is not that of now, or nil.
func (c *consul) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// set takes in a catalog, or an error in place of one. A catalog that is older than what is known of its checks is left out: a newer one follows.
func (c *consul) set(hosts []Host, index uint64, reset bool, err error) {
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
	c.round++
	c.tell()
}

// tell wakes those who look; mu is held.
func (c *consul) tell() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// nodesRoute has the whole catalog at one index, in one answer. Consul's own UI reads it. One blocking query so does for
// what would take one for each service, and services never appear without their checks.
const nodesRoute = "/v1/internal/ui/nodes"

// longestRest bounds how long changes wait so that comparing them all leaves processors to others.
const longestRest = 200 * time.Millisecond

// Pauses after a failure double from the first to the last.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// follow reads Consul's catalog whenever it changes, until ctx ends, and reports each attempt.
func (c *consul) follow(ctx context.Context, report func(error)) {
	r, index, past, retry := newReader(), uint64(0), uint64(0), firstRetry
	for ctx.Err() == nil {
		hosts, at, cost, err := c.read(ctx, r, past)
		if ctx.Err() != nil {
			return
		}
		report(err)
		if err != nil {
			past = 0 // ask for an answer at once: there may be no change for long
			c.set(nil, 0, false, err)
			wait(ctx, nil, retry)
			retry = min(2*retry, lastRetry)
			continue
		}
		if at != index || c.problem() != nil {
			c.set(hosts, at, at < index, nil)
		}
		index, past, retry = at, at, firstRetry
		wait(ctx, nil, min(2*cost, longestRest)) // to answer costs Consul about as much as it costs us: both have other work to do
	}
}

// read returns the catalog when it is newer than an index, and what it cost to decode.
func (c *consul) read(ctx context.Context, r *reader, index uint64) ([]Host, uint64, time.Duration, error) {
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

// change makes changes side by side, in about their order, and removals when all else is there.
func (c *consul) change(ctx context.Context, changes []Change) error {
	removals := slices.IndexFunc(changes, func(c Change) bool { return c.Remove != nil })
	if removals < 0 {
		removals = len(changes)
	}
	var errs []error
	for _, part := range [][]Change{changes[:removals], changes[removals:]} {
		errs = append(errs, parallel(len(part), func(i int) error {
			route, body := part[i].wired(c.datacenter)
			return c.api.Submit(ctx, route, body)
		})...)
	}
	return first(errs)
}
