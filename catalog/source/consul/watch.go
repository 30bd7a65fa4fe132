package consul

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/wait"
)

// listing is one kind of rows at one index, reduced to what shows whether a node has changed.
type listing struct {
	kind  string
	at    uint64
	rows  []listed
	count func(*Host) int // how many rows of this kind a host has
}

// listed is a node, an instance or a check in a list.
type listed struct {
	Node        string
	ModifyIndex uint64
}

// news is what a watcher has found.
type news struct {
	listings []listing
	whole    *whole
	err      error
}

// watcher waits for the next news.
type watcher func(context.Context) news

// run sends news until ctx ends.
func (w watcher) run(ctx context.Context, to chan<- news) {
	for ctx.Err() == nil {
		n := w(ctx)
		select {
		case to <- n:
		case <-ctx.Done():
		}
		if n.err != nil {
			return
		}
	}
}

// cursor repeats a blocking query.
type cursor struct {
	api  *client.Client
	read client.Read
	at   uint64 // of the last result
}

// advance waits for a result with a new index, and decodes it.
func advance[T any](ctx context.Context, c *cursor) (T, error) {
	for {
		var result T
		at, err := readJSON(ctx, c.api, c.read, c.at, &result)
		switch {
		case err != nil:
			return result, err
		case at < c.at:
			return result, errWentBack
		case at > c.at:
			c.at = at
			return result, nil
		}
	}
}

// rowCooldown is the pause before a list is read again, for each of its rows. It is a few times what a row costs.
const rowCooldown = 20 * time.Microsecond

// watchList watches a list whose rows name their node.
func watchList(api *client.Client, path string, count func(*Host) int) watcher {
	c, pause := &cursor{api: api, read: client.Read{Path: path}}, time.Duration(0)
	return func(ctx context.Context) news {
		if err := wait.Sleep(ctx, pause); err != nil {
			return news{err: err}
		}
		rows, err := advance[[]listed](ctx, c)
		pause = min(time.Duration(len(rows))*rowCooldown, maxCooldown)
		return news{listings: []listing{{path, c.at, rows, count}}, err: err}
	}
}

func watchNodes(api *client.Client) watcher {
	return watchList(api, "/v1/catalog/nodes", func(*Host) int { return 1 })
}

func watchChecks(api *client.Client, status catalog.Status) watcher {
	return watchList(api, "/v1/health/state/"+string(status), func(h *Host) (n int) {
		for _, c := range h.Checks {
			if c.Status == status {
				n++
			}
		}
		return n
	})
}

const (
	// probeCost is about how many instances Consul sends in the time that it needs to answer one small request.
	probeCost = 5
	// maxScanCooldown bounds the pause after a search for changed services, which is twice as long as the search.
	maxScanCooldown = time.Second
)

// watchServices watches the instances. The index of the list of names moves with every change of an instance, but does
// not say which. So it asks for the index of each service, and lists those that have moved. If services have so few
// instances that this saves nothing, it reads the whole catalog.
func watchServices(api *client.Client, first *whole) watcher {
	c, pause := &cursor{api: api, read: client.Read{Path: "/v1/catalog/services"}}, time.Duration(0)
	since := first.at
	known, instances := servicesOf(first.hosts)
	return func(ctx context.Context) (n news) {
		if err := wait.Sleep(ctx, pause); err != nil {
			return news{err: err}
		}
		tags, err := advance[map[string][]string](ctx, c)
		if err != nil || c.at <= since {
			return news{err: err}
		}
		began := time.Now()
		if len(tags)*probeCost > instances {
			if n.whole, n.err = readWhole(ctx, api); n.err == nil {
				known, instances = servicesOf(n.whole.hosts)
				since = max(c.at, n.whole.at)
			}
		} else {
			now := make(map[string]bool, len(tags))
			for name := range tags {
				now[name], known[name] = true, true
			}
			n.listings, n.err = changedServices(ctx, api, slices.Collect(maps.Keys(known)), since)
			known, since = now, c.at
		}
		pause = min(2*time.Since(began), maxScanCooldown)
		return n
	}
}

// servicesOf returns the names of all services, and the number of instances.
func servicesOf(hosts []Host) (names map[string]bool, instances int) {
	names = map[string]bool{}
	for _, h := range hosts {
		instances += len(h.Instances)
		for _, i := range h.Instances {
			names[i.Name] = true
		}
	}
	return names, instances
}

// changedServices lists the instances of the services whose index is above since.
func changedServices(ctx context.Context, api *client.Client, names []string, since uint64) ([]listing, error) {
	const route = "/v1/catalog/service/"
	out := make([]listing, len(names))
	err := summarize(parallel.Map(len(names), writers, func(n int) error {
		name, l := names[n], &out[n]
		// No instance has this tag, so the answer has only the index.
		_, at, err := api.Blocking(ctx, client.Read{Path: route, Name: name, Query: url.Values{"tag": {"muster-no-such-tag"}}}, 0)
		if err != nil || at <= since {
			return err
		}
		l.kind, l.count = route+name, func(h *Host) (n int) {
			for _, i := range h.Instances {
				if catalog.EqualFold(i.Name, name) {
					n++
				}
			}
			return n
		}
		l.at, err = readJSON(ctx, api, client.Read{Path: route, Name: name}, 0, &l.rows)
		return err
	}))
	return slices.DeleteFunc(out, func(l listing) bool { return l.count == nil }), err
}

// watchWhole reads the whole catalog when behind says that it has changed, as often as wholeShare allows, and at least
// every idleInterval.
func watchWhole(api *client.Client, last *whole, behind <-chan struct{}) watcher {
	took, at := last.took, last.at
	return func(ctx context.Context) (n news) {
		pause := min(wholeShare*took, idleInterval)
		if err := wait.Sleep(ctx, pause); err != nil {
			return news{err: err}
		}
		if err := wait.SleepOrWake(ctx, idleInterval-pause, behind); err != nil {
			return news{err: err}
		}
		if n.whole, n.err = readWhole(ctx, api); n.err == nil && n.whole.at < at {
			n.err = errWentBack
		}
		took, at = n.whole.took, n.whole.at
		return n
	}
}
