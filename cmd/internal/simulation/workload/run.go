// Package workload has concurrent clients use keys, locks and the catalog over HTTP, and checks what they were told: reads and writes
// are linearizable, and a lock has one holder. It imports nothing from the agent.
package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/wait"
)

const (
	requestTimeout = 5 * time.Second
	// readLease is how much older than its call a default read may be.
	readLease = 480 * time.Millisecond
	// checkTimeout limits the search for an order of the operations, in real time.
	checkTimeout = 20 * time.Second
	// The longest pauses between the requests of a client.
	slowPace, fastPace = 6 * time.Second, 100 * time.Millisecond
)

// Endpoint is the HTTP API of an agent. Transport reaches it at http://127.0.0.1:8500.
type Endpoint struct {
	Agent     string
	Node      string // the name of its node; empty for an agent of another datacenter
	Transport http.RoundTripper
}

// Run records the requests to one set of keys. An operator's restore or recovery must not fall within it.
type Run struct {
	number      int
	lastingNode string
	began       time.Time
	values      atomic.Int64 // counts the unique values
	hurryUntil  atomic.Int64 // on the run's clock
	hurried     notify.Notifier
	stop        context.CancelFunc
	working     sync.WaitGroup
	keys        []*keyClient
	contenders  []*contender
	catalog     []*catalogClient
	complete    bool // ReadAll has run
}

// Start starts clients at each endpoint. Runs with different numbers use different keys. lastingNode
// is a node that is never deregistered, for sessions that only their TTL ends.
func Start(seed uint64, number int, endpoints []Endpoint, lastingNode string) *Run {
	ctx, stop := context.WithCancel(context.Background())
	r := &Run{number: number, lastingNode: lastingNode, began: time.Now(), stop: stop}
	clients := 0
	next := func(e Endpoint) client {
		clients++
		return client{Endpoint: e, run: r, id: clients, rng: rand.New(rand.NewPCG(seed, uint64(number<<16+clients)))}
	}
	for _, e := range endpoints {
		for _, reads := range []bool{true, false} {
			k := &keyClient{client: next(e), reads: reads, knows: map[string]version{}}
			r.keys = append(r.keys, k)
			r.working.Go(func() { k.work(ctx) })
		}
		c := &contender{client: next(e)}
		r.contenders = append(r.contenders, c)
		r.working.Go(func() { c.work(ctx) })
	}
	for _, e := range endpoints {
		c := &catalogClient{client: next(e)}
		r.catalog = append(r.catalog, c)
		r.working.Go(func() { c.work(ctx) })
	}
	return r
}

// Hurry makes the clients busy for a while. Requests cost real time, so they are frequent only around faults.
func (r *Run) Hurry(d time.Duration) {
	r.hurryUntil.Store((time.Since(r.began) + d).Nanoseconds())
	r.hurried.Notify()
}

// Stop waits for the requests in progress.
func (r *Run) Stop() {
	r.stop()
	r.working.Wait()
}

// ReadAll reads every key once more after Stop, so that the record shows lost writes. The cluster must be healthy.
func (r *Run) ReadAll(at Endpoint) {
	c := r.keys[0]
	c.Endpoint = at
	for n := range usedKeys {
		o := &operation{act: readConsistent, key: keyOf(r.number, n)}
		if c.do(o); o.outcome != done {
			c.unexpected = append(c.unexpected, fmt.Sprintf("%s cannot be read at %s", o.key, c.Agent))
		}
	}
	r.complete = true
}

// Operations returns how many requests for keys were recorded, and how often a lock was held.
func (r *Run) Operations() (keys, holds int) {
	for _, c := range r.keys {
		keys += len(c.ops)
	}
	for _, c := range r.contenders {
		holds += len(c.holds)
	}
	return keys, holds
}

// ErrUndecided means that the search for an order of the operations took too long. All other checks have passed.
var ErrUndecided = errors.New("too many writes have an unknown outcome to decide whether the run is linearizable")

// Check returns an error if the run breaks a promise. Call it after Stop, and outside of virtual time.
func (r *Run) Check() error {
	found := r.violations(readLease)
	_, undecided := found["undecided"]
	delete(found, "undecided")
	var errs []error
	for _, checker := range slices.Sorted(maps.Keys(found)) {
		errs = append(errs, fmt.Errorf("%s, with times since %s: %s", checker, r.began.Format(time.StampMilli), found[checker][0]))
	}
	if errs == nil && undecided {
		return ErrUndecided
	}
	return errors.Join(errs...)
}

// violations returns what each checker objects to.
func (r *Run) violations(lease time.Duration) map[string][]string {
	var ops []*operation
	var locks lockRecord
	for _, c := range r.keys {
		ops, locks.unexpected = append(ops, c.ops...), append(locks.unexpected, c.unexpected...)
	}
	slices.SortFunc(ops, func(a, b *operation) int { return cmp.Compare(a.call, b.call) })
	for _, c := range r.contenders {
		locks.holds, locks.reads = append(locks.holds, c.holds...), append(locks.reads, c.reads...)
		locks.early, locks.unexpected = append(locks.early, c.early...), append(locks.unexpected, c.unexpected...)
	}
	found := locks.violations(lease)
	found["responses"], found["facts"] = locks.unexpected, contradictions(ops)
	var sightings []sighting
	for _, c := range r.catalog {
		sightings = append(sightings, c.sightings...)
	}
	found["catalog"] = outdatedReads(sightings, lease)
	if r.complete {
		_, found["chain"] = brokenChains(ops, isChain)
	}
	switch verdict, where := linearize(ops, lease, checkTimeout); verdict {
	case porcupine.Illegal:
		found["order"] = []string{where}
	case porcupine.Unknown:
		found["undecided"] = []string{where}
	}
	maps.DeleteFunc(found, func(_ string, objections []string) bool { return len(objections) == 0 })
	return found
}

// client is what the clients of keys and of locks share.
type client struct {
	Endpoint
	run *Run
	id  int
	rng *rand.Rand
}

// since returns the run's clock, in nanoseconds.
func (c *client) since() int64 { return time.Since(c.run.began).Nanoseconds() }

// think pauses before a request. It returns false when ctx ends.
func (c *client) think(ctx context.Context) bool {
	hurried := c.run.hurried.Changed()
	if c.since() >= c.run.hurryUntil.Load() {
		_ = wait.SleepOrWake(ctx, time.Duration(c.rng.Int64N(int64(slowPace))), hurried)
	}
	return wait.Sleep(ctx, time.Duration(c.rng.Int64N(int64(fastPace)))) == nil
}

func (c *client) send(timeout time.Duration, method, path, body string) (status int, text string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://127.0.0.1:8500"+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := c.Transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data), err
}

// deniedWithoutCatalog reports whether a client refused a request by acl.down_policy, because it has never had a server.
func deniedWithoutCatalog(status int, body string) bool {
	return status == http.StatusForbidden && strings.Contains(body, "down_policy")
}
