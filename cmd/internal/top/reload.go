package top

import (
	"time"

	"muster/catalog/api"
)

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
