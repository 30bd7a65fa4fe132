package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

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
	dirty    map[serviceKey]bool
}

// feedState is the state of the list and watch of one resource.
type feedState struct {
	listed  bool
	cluster string // the UID of the cluster that was listed
	err     error  // nil while the watch works
}

// errMixed is the state while only some of the watches have moved to another cluster.
var errMixed = errors.New("the kubeconfig leads to another cluster than before")

// errConnecting is the state before the API server has answered or failed.
var errConnecting = errors.New("the first list is not complete yet")

func newCache(settings *Settings) *cache {
	c := &cache{
		settings: settings, changed: make(chan struct{}, 1), services: map[serviceKey]*kubeapi.Service{},
		slices: map[serviceKey]map[string]*kubeapi.EndpointSlice{}, owners: map[string]serviceKey{}, machines: map[string]machine{}, dirty: map[serviceKey]bool{},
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
func (f *feed[T]) Watching(err error)  { f.cache.update(func() { f.state.err = err }) }

func (f *feed[T]) Replace(cluster string, all []*T) {
	f.cache.update(func() {
		f.clear()
		for _, object := range all {
			f.put(object, true)
		}
		f.state.listed, f.state.cluster = true, cluster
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

func (c *cache) clearNodes() {
	clear(c.machines)
	c.shared = nil
}

// news is what has happened in the cluster since the last look.
type news struct {
	listed  bool   // every resource has been listed, in one cluster; before that, changed is empty
	err     error  // nil while all watches work
	uid     string // of the cluster
	changed map[serviceKey]objects
}

// take returns the news, and forgets them.
func (c *cache) take() news {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := news{listed: true}
	for _, f := range c.feeds {
		n.listed = n.listed && f.listed
		if f.err != nil && (n.err == nil || errors.Is(n.err, errConnecting)) {
			n.err = f.err
		}
	}
	if n.listed && slices.ContainsFunc(c.feeds[1:], func(f feedState) bool { return f.cluster != c.feeds[0].cluster }) {
		n.listed, n.err = false, errMixed
	}
	if !n.listed {
		return n
	}
	n.uid = c.feeds[0].cluster
	if c.shared == nil {
		c.shared = maps.Clone(c.machines)
		c.touchAll()
	}
	if len(c.dirty) == 0 {
		return n
	}
	n.changed = make(map[serviceKey]objects, len(c.dirty))
	for key := range c.dirty {
		byName := func(a, b *kubeapi.EndpointSlice) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) }
		n.changed[key] = objects{c.services[key], slices.SortedFunc(maps.Values(c.slices[key]), byName), c.shared}
	}
	c.dirty = map[serviceKey]bool{}
	return n
}
