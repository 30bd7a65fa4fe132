package consul

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
	"muster/catalog/pkg/wait"
)

// Consul has no feed of changes, and its whole catalog is expensive to read. So four blocking queries watch short
// lists: the nodes, the names of services, and the critical and the warning checks. A list shows which nodes have
// changed, and only those are read again. What no list shows, such as the output of a passing check, comes with the
// next read of the whole catalog.

// Both routes return nodes with their services and checks at one index, so a service never appears without its checks.
// Consul's UI uses them.
const (
	nodesRoute = "/v1/internal/ui/nodes"
	nodeRoute  = "/v1/internal/ui/node/"
)

const (
	// maxCooldown bounds the pause that limits the CPU use of reading and comparing.
	maxCooldown = 200 * time.Millisecond
	// wholeShare is the pause between reads of the whole catalog, as a multiple of the time that one takes.
	wholeShare = 200
)

// Bounds of the backoff after a failure.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// errWentBack ends a follower when an index of Consul drops, as it does after a restore.
var errWentBack = errors.New("the index of Consul went backwards")

// follow keeps the view current until ctx ends. It reports each failure, and each recovery.
func (c *consulSide) follow(ctx context.Context, report func(error)) {
	retry := wait.Backoff{Min: firstRetry, Max: lastRetry}
	resets, reached := 0, uint64(0)
	for {
		all, err := c.connect(ctx)
		if err == nil {
			if all.at < reached {
				resets++
			}
			report(nil)
			f := follower{consulSide: c, resets: resets, hosts: map[string]hostAt{}, latest: map[string]listing{}}
			began := time.Now()
			err = f.run(ctx, all)
			if reached = f.reached; time.Since(began) > lastRetry {
				retry.Reset()
			}
		}
		if ctx.Err() != nil {
			return
		}
		if !errors.Is(err, errWentBack) {
			report(err)
			c.publish(view{resets: resets})
		}
		if wait.Sleep(ctx, retry.Next()) != nil {
			return
		}
	}
}

// connect reads the catalog with which a follower begins.
func (c *consulSide) connect(ctx context.Context) (*whole, error) {
	if err := c.own.checkOtherSide(ctx, c.api); err != nil {
		return nil, err
	}
	return readWhole(ctx, c.api)
}

// whole is Consul's catalog at one index.
type whole struct {
	hosts []Host
	at    uint64
	took  time.Duration
}

func readWhole(ctx context.Context, api *client.Client) (*whole, error) {
	began := time.Now()
	hosts, at, err := readHosts(ctx, api)
	if err == nil && len(hosts) == 0 {
		err = errors.New("the catalog of Consul is empty, without even its servers: it has lost its data, or the token lacks node_prefix \"\" read")
	}
	return &whole{hosts, at, time.Since(began)}, err
}

// readHosts returns the nodes of the cluster itself, without those of its peers.
func readHosts(ctx context.Context, api *client.Client) (hosts []Host, at uint64, err error) {
	var rows []wireHost
	at, err = readJSON(ctx, api, client.Read{Path: nodesRoute}, 0, &rows)
	for i := range rows {
		if rows[i].PeerName == "" {
			hosts = append(hosts, rows[i].host())
		}
	}
	return hosts, at, err
}

// hostAt is what a node had at an index. Its Node is nil if it did not exist.
type hostAt struct {
	Host
	at uint64
}

// readHost returns one node.
func readHost(ctx context.Context, api *client.Client, name string) (hostAt, error) {
	var row *wireHost
	at, err := readJSON(ctx, api, client.Read{Path: nodeRoute, Name: name}, 0, &row)
	if row != nil {
		return hostAt{row.host(), at}, err
	}
	// Consul's answer for a missing node has no index, so it looks like that of a missing route.
	var exists *struct{}
	at, err = readJSON(ctx, api, client.Read{Path: "/v1/catalog/node/", Name: name}, 0, &exists)
	if err == nil && exists != nil {
		err = errors.New("the node cannot be read alone")
	}
	return hostAt{at: at}, err
}

// follower updates the view from one read of the whole catalog until the first failure. Reads overlap, so the one with
// the higher index wins for each node.
type follower struct {
	*consulSide
	resets  int
	hosts   map[string]hostAt  // by folded name
	wholeAt uint64             // a node that is not in hosts did not exist at this index
	reached uint64             // the highest index of a node
	latest  map[string]listing // by kind; only those that are newer than wholeAt
}

func (f *follower) run(ctx context.Context, first *whole) error {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	found, behind := make(chan news), make(chan struct{}, 1)
	for _, next := range []watcher{
		watchChecks(f.api, catalog.Critical), watchChecks(f.api, catalog.Warning), watchNodes(f.api), watchServices(f.api, first),
		watchWhole(f.api, first, behind),
	} {
		work.Go(func() { next.run(ctx, found) })
	}
	for n := (news{whole: first}); ; {
		written, wrote := f.takeWritten()
		if err := f.update(ctx, n, written); err != nil {
			return err
		}
		if len(f.latest) > 0 {
			select {
			case behind <- struct{}{}:
			default:
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-wrote:
			n = news{}
		case n = <-found:
			if n.err != nil {
				return n.err
			}
		}
	}
}

// update takes in news, reads the nodes that it shows as changed and those in written, and publishes the result.
func (f *follower) update(ctx context.Context, n news, written []string) error {
	for _, l := range n.listings {
		if l.at > f.wholeAt {
			f.latest[l.kind] = l
		}
	}
	if n.whole != nil {
		f.install(n.whole)
		n.listings = slices.Collect(maps.Values(f.latest))
	}
	stale := map[string]string{} // names by folded name
	for _, name := range written {
		stale[catalog.Fold(name)] = name
	}
	for _, l := range n.listings {
		f.findStale(&l, stale)
	}
	names := slices.Collect(maps.Values(stale))
	read := make([]hostAt, len(names))
	failed := summarize(parallel.Map(len(names), writers, func(i int) (err error) {
		read[i], err = readHost(ctx, f.api, names[i])
		return err
	}))
	if failed != nil { // the whole catalog has these nodes too, or fails for the same reason
		all, err := readWhole(ctx, f.api)
		if err != nil {
			return err
		}
		f.install(all)
	} else {
		for i, h := range read {
			f.put(catalog.Fold(names[i]), h)
		}
	}
	if n.whole == nil && len(names) == 0 {
		return nil
	}

	if err := f.own.checkOtherSide(ctx, f.api); err != nil {
		return err
	}

	hosts := make([]Host, 0, len(f.hosts))
	for _, name := range slices.Sorted(maps.Keys(f.hosts)) {
		if h := f.hosts[name]; h.Node != nil {
			hosts = append(hosts, h.Host)
		}
	}
	f.publish(view{hosts: hosts, known: true, resets: f.resets})
	return nil
}

// indexOf returns the index at which a node was last read.
func (f *follower) indexOf(folded string) uint64 { return max(f.hosts[folded].at, f.wholeAt) }

func (f *follower) put(folded string, h hostAt) {
	if h.at >= f.indexOf(folded) {
		f.hosts[folded], f.reached = h, max(f.reached, h.at)
	}
}

func (f *follower) install(all *whole) {
	if all.at < f.wholeAt {
		return
	}
	f.wholeAt = all.at
	maps.DeleteFunc(f.hosts, func(_ string, h hostAt) bool { return h.at <= all.at })
	maps.DeleteFunc(f.latest, func(_ string, l listing) bool { return l.at <= all.at })
	for _, h := range all.hosts {
		f.put(catalog.Fold(h.Node.Name), hostAt{h, all.at})
	}
}

// findStale adds the nodes of which a listing has newer rows than the view, or another number of rows.
func (f *follower) findStale(l *listing, stale map[string]string) {
	counts := map[string]int{}
	for _, row := range l.rows {
		folded := catalog.Fold(row.Node)
		counts[folded]++
		if at := f.indexOf(folded); row.ModifyIndex > at || l.at > at && f.hosts[folded].Node == nil {
			stale[folded] = row.Node
		}
	}
	for folded, h := range f.hosts {
		if h.Node != nil && l.at > h.at && l.count(&h.Host) != counts[folded] {
			stale[folded] = h.Node.Name
		}
	}
}
