package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
	"muster/catalog/source/kubernetes/kubeapi"
)

// cache holds the last known objects of the permitted namespaces, and remembers which Services have changed.
type cache struct {
	settings *Settings
	changed  chan struct{} // has room for one signal

	mu       sync.Mutex
	feeds    [3]feedState
	services map[serviceKey]*kubeapi.Service
	slices   map[serviceKey]map[string]*kubeapi.EndpointSlice // by their names
	owners   map[string]serviceKey                            // by NAMESPACE/NAME of a slice, whose label can change
	machines map[string]machine
	shared   map[string]machine // a copy of machines for readers; nil after a change
	peers    map[string]peer
	sorted   []peer // the values of peers for readers; nil after a change
	dirty    map[serviceKey]bool
	taken    picture
	failed   error // of the last news; it lasts until they are live again
}

// feedState is the state of the list and watch of one resource.
type feedState struct {
	cluster   string    // the UID of the cluster that was listed
	err       error     // nil while the watch works
	confirmed time.Time // when a request last reached the storage
	paused    time.Time // since when no watch is open; zero while one is
	caughtUp  time.Time // when the open watch has delivered what happened before it began
}

// behind reports whether the resource may lack changes that the others have.
func (f feedState) behind() bool {
	return f.err != nil || !f.paused.IsZero() || time.Now().Before(f.caughtUp)
}

const (
	// maxReplayTime limits how long a new watch counts as behind. The server does not say when it has sent the changes of
	// the pause, so it gets as long for that as the pause took.
	maxReplayTime = 250 * time.Millisecond
	// maxUnconfirmed is how long the objects count as current after a request has reached the storage.
	maxUnconfirmed = 45 * time.Second
)

// errUnconfirmed is the state after maxUnconfirmed, if no request has failed for good.
var errUnconfirmed = errors.New("the API server is too busy or too slow to confirm that its watches are current")

// errMixed is the state while only some of the watches have moved to another cluster.
var errMixed = errors.New("the kubeconfig leads to another cluster than before")

// errConnecting is the state before the API server has answered or failed.
var errConnecting = errors.New("the first list is not complete yet")

func newCache(settings *Settings) *cache {
	c := &cache{
		settings: settings, failed: errConnecting, changed: make(chan struct{}, 1), services: map[serviceKey]*kubeapi.Service{},
		slices: map[serviceKey]map[string]*kubeapi.EndpointSlice{}, owners: map[string]serviceKey{},
		machines: map[string]machine{}, peers: map[string]peer{}, dirty: map[serviceKey]bool{},
	}
	for i := range c.feeds {
		c.feeds[i].err = errConnecting
	}
	return c
}

// follow keeps the cache current until ctx ends.
func (c *cache) follow(ctx context.Context, api *kubeapi.Client) {
	var work sync.WaitGroup
	work.Go(func() {
		kubeapi.Follow(ctx, api, kubeapi.Services, &feed[kubeapi.Service]{c, &c.feeds[0], c.keepService, c.putService, c.clearServices})
	})
	work.Go(func() {
		kubeapi.Follow(ctx, api, kubeapi.EndpointSlices, &feed[kubeapi.EndpointSlice]{c, &c.feeds[1], c.keepSlice, c.putSlice, c.clearSlices})
	})
	work.Go(func() {
		kubeapi.Follow(ctx, api, kubeapi.Nodes, &feed[kubeapi.Node]{c, &c.feeds[2], keepNode, c.putNode, c.clearNodes})
	})
	work.Wait()
}

// feed implements [kubeapi.Listener] for one resource. put and clear run under the cache's lock.
type feed[T any] struct {
	cache *cache
	state *feedState
	keep  func(*T) bool
	put   func(object *T, exists bool)
	clear func()
}

func (f *feed[T]) Keep(object *T) bool { return f.keep(object) }
func (f *feed[T]) Set(object *T)       { f.cache.update(func() { f.put(object, true) }) }
func (f *feed[T]) Delete(object *T)    { f.cache.update(func() { f.put(object, false) }) }
func (f *feed[T]) Paused()             { f.cache.update(func() { f.state.paused = time.Now() }) }
func (f *feed[T]) Confirmed()          { f.cache.update(func() { f.state.confirmed = time.Now() }) }

func (f *feed[T]) Watching(err error) {
	f.cache.update(func() {
		f.state.err = err
		if err == nil {
			replay := min(time.Since(f.state.paused), maxReplayTime)
			f.state.paused, f.state.caughtUp = time.Time{}, time.Now().Add(replay)
			time.AfterFunc(replay, func() { notify.Signal(f.cache.changed) })
		}
	})
}

func (f *feed[T]) Replace(cluster string, all []*T) {
	f.cache.update(func() {
		f.clear()
		for _, object := range all {
			f.put(object, true)
		}
		f.state.cluster, f.state.paused = cluster, time.Now()
	})
}

func (c *cache) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	notify.Signal(c.changed)
}

func (c *cache) keepService(s *kubeapi.Service) bool {
	maps.DeleteFunc(s.Metadata.Annotations, func(key, _ string) bool { return !strings.HasPrefix(key, annotationPrefix) })
	return len(c.settings.namesOf(s.Metadata.Namespace)) > 0
}

func (c *cache) putService(s *kubeapi.Service, exists bool) {
	key := keyOf(s.Metadata.Namespace, s.Metadata.Name)
	if exists {
		c.services[key], c.dirty[key] = s, true
	} else if c.services[key] != nil {
		delete(c.services, key)
		c.dirty[key] = true
	}
}

func (c *cache) clearServices() {
	c.touchAll()
	clear(c.services)
}

func (c *cache) touchAll() {
	for key := range c.services {
		c.dirty[key] = true
	}
}

func (c *cache) keepSlice(s *kubeapi.EndpointSlice) bool {
	s.Metadata.Annotations = nil
	return s.Metadata.Labels.Service != "" && len(c.settings.namesOf(s.Metadata.Namespace)) > 0
}

func (c *cache) putSlice(s *kubeapi.EndpointSlice, exists bool) {
	m := &s.Metadata
	id := m.Namespace + "/" + m.Name
	if former, known := c.owners[id]; known {
		delete(c.owners, id)
		if delete(c.slices[former], m.Name); len(c.slices[former]) == 0 {
			delete(c.slices, former)
		}
		c.dirty[former] = true
	}
	if !exists {
		return
	}
	key := keyOf(m.Namespace, m.Labels.Service)
	if c.slices[key] == nil {
		c.slices[key] = map[string]*kubeapi.EndpointSlice{}
	}
	c.slices[key][m.Name], c.owners[id], c.dirty[key] = s, key, true
}

func (c *cache) clearSlices() {
	c.touchAll()
	clear(c.slices)
	clear(c.owners)
}

func keepNode(n *kubeapi.Node) bool {
	n.Metadata.Annotations = nil
	return true
}

func (c *cache) putNode(n *kubeapi.Node, exists bool) {
	c.putPeer(n, exists)

	name, now := n.Metadata.Name, machineOf(n)
	switch old, known := c.machines[name]; {
	case exists && known && old == now: // most changes of a Node are heartbeats
		return
	case exists:
		c.machines[name] = now
	default:
		delete(c.machines, name)
	}
	c.shared = nil
}

// putPeer keeps a node's readiness apart from its machine, because each change of a machine translates all Services again.
func (c *cache) putPeer(n *kubeapi.Node, exists bool) {
	p, hasAddress := peerOf(n)
	switch {
	case !exists || !hasAddress:
		delete(c.peers, p.name)
	case c.peers[p.name] == p:
		return
	default:
		c.peers[p.name] = p
	}
	c.sorted = nil
}

func (c *cache) clearNodes() {
	clear(c.machines)
	clear(c.peers)
	c.shared = nil
	c.sorted = nil
}

// sortedPeers returns the last known nodes by name, even while a resource is behind. The list must not be modified.
func (c *cache) sortedPeers() []peer {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.sorted == nil {
		c.sorted = slices.SortedFunc(maps.Values(c.peers), func(a, b peer) int { return cmp.Compare(a.name, b.name) })
	}
	return c.sorted
}

// picture describes the objects that [cache.take] has returned so far.
type picture struct {
	complete  bool      // false until the first are returned
	uid       string    // of their cluster
	confirmed time.Time // when they were last known to be current
}

// news is what has happened in the cluster since the last look.
type news struct {
	picture
	live    bool  // no resource is behind; otherwise changed is empty
	err     error // why the picture does not count as current
	changed map[serviceKey]objects
}

// take returns the news, and forgets them. Changes wait while any resource is behind. The watches resume at different
// times, and a new Service with old slices would bring back pods that are gone.
func (c *cache) take() (n news) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.err = c.failure()
	n.live = n.err == nil && !slices.ContainsFunc(c.feeds[:], feedState.behind)
	if n.live {
		oldest := slices.MinFunc(c.feeds[:], func(a, b feedState) int { return a.confirmed.Compare(b.confirmed) })
		c.taken = picture{complete: true, uid: oldest.cluster, confirmed: oldest.confirmed}
		n.changed = c.takeChanged()
	}
	n.picture = c.taken
	switch {
	case n.err != nil:
	case !n.live && c.failed != nil:
		n.err = c.failed
	case time.Since(n.confirmed) > maxUnconfirmed:
		n.err = errUnconfirmed
	}
	c.failed = n.err
	return n
}

// failure returns why not all resources are watched in one cluster, or nil.
func (c *cache) failure() (err error) {
	for _, f := range c.feeds {
		if f.err != nil && (err == nil || errors.Is(err, errConnecting)) {
			err = f.err
		}
	}
	if err == nil && slices.ContainsFunc(c.feeds[1:], func(f feedState) bool { return f.cluster != c.feeds[0].cluster }) {
		return errMixed
	}
	return err
}

func (c *cache) takeChanged() map[serviceKey]objects {
	if c.shared == nil {
		c.shared = maps.Clone(c.machines)
		c.touchAll()
	}
	if len(c.dirty) == 0 {
		return nil
	}
	changed := make(map[serviceKey]objects, len(c.dirty))
	for key := range c.dirty {
		byName := func(a, b *kubeapi.EndpointSlice) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) }
		changed[key] = objects{c.services[key], slices.SortedFunc(maps.Values(c.slices[key]), byName), c.shared}
	}
	c.dirty = map[serviceKey]bool{}
	return changed
}
