package top

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
)

// cluster is the part of the catalog that top shows. The cost of a change depends on the rows that it touches, not on
// the size of the catalog.
type cluster struct {
	nodes    map[string]*node    // by lower-case name
	services map[string]*service // by lower-case name
	count    [numLevels]int      // instances per level
	now      changeTime          // of the change being applied
	onEvent  func(event)         // receives events; may be nil
}

// event is a change for the list of recent changes.
type event struct {
	at             time.Time
	service        string // empty for a node check
	node, instance string
	check          string // empty if the instance was registered or removed
	from, to       string // levels, or "registered", "gone" or "ended"
	output         string
	level          level // after the change
}

func newCluster(onEvent func(event)) *cluster {
	return &cluster{nodes: map[string]*node{}, services: map[string]*service{}, onEvent: onEvent}
}

// fold returns the map key for a case-insensitive name.
func fold(name string) string { return strings.ToLower(name) }

func (c *cluster) emit(e event) {
	if c.onEvent != nil {
		e.at = c.now.at
		c.onEvent(e)
	}
}

// node returns the named node, and creates it if needed.
func (c *cluster) node(name string) *node {
	n := c.nodes[fold(name)]
	if n == nil {
		n = &node{name: name, instances: map[string]*instance{}, checks: map[string]*check{}, own: map[string]*check{}}
		c.nodes[fold(name)] = n
	}
	return n
}

// apply applies a change that was received at the given time.
func (c *cluster) apply(change *api.CatalogChange, at time.Time) {
	c.now = changeTime{change.Index, at}
	for _, row := range change.Nodes {
		if n := c.nodes[fold(row.Node)]; n != nil && row.CreateIndex > n.created {
			c.remove(api.GoneRow{Node: row.Node}) // the node was deleted and created again within this change
		}
		n := c.node(row.Node)
		n.address, n.created = row.Address, row.CreateIndex
	}
	for i := range change.Services {
		c.putInstance(c.node(change.Services[i].Node), change.Services[i].NodeService)
	}
	for _, row := range change.Checks {
		c.putCheck(c.node(row.Node), checkOf(row))
	}
	for _, gone := range change.Gone {
		c.remove(gone)
	}
}

func (c *cluster) putInstance(n *node, row *api.NodeService) {
	i := n.instances[row.ID]
	if i != nil && row.CreateIndex > i.created {
		c.removeInstance(i)
		i = nil
	}
	if i != nil && fold(i.service.name) != fold(row.Service) {
		c.leave(i)
		i.service = nil
	}
	if i == nil {
		i = &instance{node: n, id: row.ID, checks: map[string]*check{}, level: n.level, changeTime: c.now}
		n.instances[row.ID] = i
	}
	i.address, i.port, i.created = row.Address, row.Port, row.CreateIndex
	if i.service == nil {
		c.join(i, row.Service)
		c.emit(event{service: row.Service, node: n.name, instance: i.id, to: "registered", level: i.level})
	}
}

// join adds an instance to a service.
func (c *cluster) join(i *instance, name string) {
	s := c.services[fold(name)]
	if s == nil {
		s = &service{name: name, instances: map[*instance]bool{}}
		c.services[fold(name)] = s
	}
	i.service = s
	s.instances[i] = true
	s.advance(c.now)
	s.count[i.level]++
	i.node.count[i.level]++
	c.count[i.level]++
}

// leave removes an instance from its service.
func (c *cluster) leave(i *instance) {
	s := i.service
	delete(s.instances, i)
	s.advance(c.now)
	s.count[i.level]--
	i.node.count[i.level]--
	c.count[i.level]--
	if len(s.instances) == 0 {
		delete(c.services, fold(s.name))
	}
}

func (c *cluster) putCheck(n *node, k *check) {
	old := n.checks[k.id]
	if old != nil && old.index > k.index {
		return // a full read can be ahead of the stream
	}
	if old != nil && old.serviceID != k.serviceID {
		c.dropCheck(n, old)
	}
	e := event{node: n.name, instance: k.serviceID, check: k.label(), to: k.level.String(), output: k.output, level: k.level}
	if old != nil {
		e.from = old.level.String()
	}
	if k.serviceID == "" {
		n.checks[k.id], n.own[k.id] = k, k
		c.updateNodeLevel(n)
	} else {
		i := n.instances[k.serviceID]
		if i == nil {
			return // already removed; the stream will report that
		}
		n.checks[k.id], i.checks[k.id] = k, k
		e.service = i.service.name
		c.updateLevel(i)
	}
	if e.from != e.to && (old != nil || k.level > passing) {
		c.emit(e)
	}
}

// dropCheck removes a check and updates the levels that depend on it.
func (c *cluster) dropCheck(n *node, k *check) {
	delete(n.checks, k.id)
	if k.serviceID == "" {
		delete(n.own, k.id)
		c.updateNodeLevel(n)
	} else if i := n.instances[k.serviceID]; i != nil {
		delete(i.checks, k.id)
		c.updateLevel(i)
	}
}

func (c *cluster) updateNodeLevel(n *node) {
	before := n.level
	n.level = worst(passing, n.own)
	if n.level == before {
		return
	}
	for _, i := range n.instances {
		c.updateLevel(i)
	}
}

// updateLevel recomputes an instance's level and the counts that include it.
func (c *cluster) updateLevel(i *instance) {
	now := worst(i.node.level, i.checks)
	if now == i.level {
		return
	}
	for _, count := range []*[numLevels]int{&i.service.count, &i.node.count, &c.count} {
		count[i.level]--
		count[now]++
	}
	i.level = now
	i.advance(c.now)
	i.service.advance(c.now)
}

func (c *cluster) remove(gone api.GoneRow) {
	n := c.nodes[fold(gone.Node)]
	if n == nil {
		return
	}
	switch {
	case gone.CheckID != "":
		k := n.checks[gone.CheckID]
		if k == nil {
			return
		}
		c.dropCheck(n, k)
		e := event{node: n.name, instance: k.serviceID, check: k.label(), from: k.level.String(), to: "gone"}
		if k.level == maintenance {
			e.to = "ended" // "gone" would read as if the instance were removed
		}
		if i := n.instances[k.serviceID]; i != nil {
			e.service = i.service.name
		}
		c.emit(e)
	case gone.ServiceID != "":
		c.removeInstance(n.instances[gone.ServiceID])
	default:
		for _, id := range slices.Sorted(maps.Keys(n.instances)) {
			c.removeInstance(n.instances[id])
		}
		delete(c.nodes, fold(gone.Node))
	}
}

// removeInstance removes an instance and its checks. i may be nil.
func (c *cluster) removeInstance(i *instance) {
	if i == nil {
		return
	}
	c.leave(i)
	for id := range i.checks {
		delete(i.node.checks, id)
	}
	delete(i.node.instances, i.id)
	c.emit(event{service: i.service.name, node: i.node.name, instance: i.id, from: i.level.String(), to: "gone"})
}

// loadCluster builds a cluster from a full read of the catalog. Whatever differs from old counts as changed at the
// given time. If old is nil, no change times are known.
func loadCluster(nodes []api.NodeInfo, old *cluster, at time.Time, onEvent func(event)) *cluster {
	c := newCluster(nil)
	for i := range nodes {
		c.loadNode(&nodes[i])
	}
	c.onEvent = onEvent
	if old == nil {
		return c
	}
	c.now = changeTime{at: at}
	for _, s := range c.services {
		c.compare(s, old.services[s.key()])
	}
	for _, n := range c.nodes {
		if before := old.nodes[fold(n.name)]; before != nil {
			c.compareChecks(n, before)
		}
	}
	c.emitRemoved(old)
	return c
}

// loadNode adds a new node. The indexes of its rows give the order of the last changes.
func (c *cluster) loadNode(row *api.NodeInfo) {
	n := c.node(row.Node)
	n.address, n.created = row.Address, row.CreateIndex
	c.now = changeTime{}
	for _, k := range row.Checks {
		if k.ServiceID == "" {
			c.now.index = max(c.now.index, k.ModifyIndex)
			c.putCheck(n, checkOf(k))
		}
	}
	own := c.now.index
	for _, i := range row.Services {
		c.now.index = max(own, i.ModifyIndex)
		c.putInstance(n, i)
	}
	for _, k := range row.Checks {
		if i := n.instances[k.ServiceID]; i != nil {
			c.putCheck(n, checkOf(k))
			c.now.index = k.ModifyIndex
			i.advance(c.now)
			i.service.advance(c.now)
		}
	}
}

// compare carries over the change times of a service and its instances, where they did not change.
func (c *cluster) compare(s, old *service) {
	if old == nil || len(old.instances) != len(s.instances) {
		s.at = c.now.at
	} else if s.at = old.at; s.count != old.count {
		s.at = c.now.at
	}
	if old == nil {
		return
	}
	before := map[string]*instance{}
	for i := range old.instances {
		before[i.key()] = i
	}
	for i := range s.instances {
		was := before[i.key()]
		if was != nil && was.level == i.level {
			i.at = was.at
			continue
		}
		i.at, s.at = c.now.at, c.now.at
		if was == nil {
			c.emit(event{service: s.name, node: i.node.name, instance: i.id, to: "registered", level: i.level})
		}
	}
}

// compareChecks emits an event for each check of a node whose status changed.
func (c *cluster) compareChecks(n, before *node) {
	for id, k := range n.checks {
		was := before.checks[id]
		if was == nil || was.level == k.level {
			continue
		}
		e := event{node: n.name, instance: k.serviceID, check: k.label(), from: was.level.String(), to: k.level.String(), output: k.output, level: k.level}
		if i := n.instances[k.serviceID]; i != nil {
			e.service = i.service.name
		}
		c.emit(e)
	}
}

// emitRemoved emits an event for each instance that no longer exists.
func (c *cluster) emitRemoved(old *cluster) {
	for key, before := range old.nodes {
		n := c.nodes[key]
		for id, i := range before.instances {
			if n == nil || n.instances[id] == nil {
				c.emit(event{service: i.service.name, node: before.name, instance: id, from: i.level.String(), to: "gone"})
			}
		}
	}
}
