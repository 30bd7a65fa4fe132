package local

import (
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// rowKey names an instance or a check. The zero value is the node.
type rowKey struct{ instance, check string }

// rowSet is a set of rows.
type rowSet map[rowKey]bool

// Changes collects what changes in a store for one reader, which then need not read the rest.
type Changes struct {
	store *Store
	rows  rowSet // guarded by store.mu
}

// Follow returns the changes from now on, and counts all current rows as changed. They are collected for the life of
// the store, so the caller must keep taking them.
func (s *Store) Follow() *Changes {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &Changes{store: s, rows: rowSet{}}
	for id := range s.instances {
		c.rows[rowKey{instance: id}] = true
	}
	for id, st := range s.states {
		c.rows[rowKey{instance: st.row.ServiceID}], c.rows[rowKey{check: id}] = true, true
	}
	s.readers = append(s.readers, c)
	return c
}

// markInstance tells all readers that an instance has changed. The caller holds mu.
func (s *Store) markInstance(id string) {
	for _, c := range s.readers {
		c.rows[rowKey{instance: id}] = true
	}
}

// markCheck tells all readers that a check has changed, and with it its owner. The caller holds mu.
func (s *Store) markCheck(row *catalog.Check) {
	for _, c := range s.readers {
		c.rows[rowKey{instance: row.ServiceID}], c.rows[rowKey{check: row.ID}] = true, true
	}
}

// take returns the rows that have changed since its last call. The caller holds store.mu.
func (c *Changes) take() rowSet {
	rows := c.rows
	c.rows = rowSet{} // a cleared map would stay as slow to walk as it once was large
	return rows
}

// Instances returns the IDs of the instances that have changed since the last call, or whose checks have. An empty ID
// stands for the node's own checks.
func (c *Changes) Instances() (ids []string) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	for key := range c.take() {
		if key.check == "" {
			ids = append(ids, key.instance)
		}
	}
	return ids
}

// probes returns the changed checks: the definitions and statuses of those to probe, and the IDs of the others.
func (c *Changes) probes() (defs []catalog.CheckDefinition, last map[string]catalog.Status, gone []string) {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	last = map[string]catalog.Status{}
	for key := range c.take() {
		if st := s.states[key.check]; st != nil && s.probed(st) {
			defs = append(defs, st.probe())
			last[key.check] = st.row.Status
		} else if key.check != "" {
			gone = append(gone, key.check)
		}
	}
	return sorted(slices.Values(defs), func(d catalog.CheckDefinition) string { return d.ID }), last, gone
}

// A comparison holds the same part of the store and of the catalog. Its unit is a service with all its checks, so that
// an instance is never written without them.
type comparison struct {
	services   map[string]bool // IDs of the part; "" stands for the node's own checks
	want, have rows
}

// add extends the comparison by a row, and by all rows that share a service with it on either side. The caller holds
// s.mu.
func (c *comparison) add(s *Store, snap *state.Snapshot, node string, key rowKey) {
	if key.check != "" {
		if st := s.states[key.check]; st != nil {
			c.add(s, snap, node, rowKey{instance: st.row.ServiceID})
		}
		if c.have.checks[key.check] == nil {
			if have := snap.Check(node, key.check); have != nil {
				c.add(s, snap, node, rowKey{instance: have.ServiceID})
			}
		}
		return
	}
	id := key.instance
	if c.services[id] {
		return
	}
	c.services[id] = true
	if i := s.instances[id]; i != nil {
		c.want.instances[id] = i
	}
	checks := snap.ChecksOfInstance(node, id)
	c.have.addStored(snap, node, []*catalog.Instance{snap.Instance(node, id)}, checks)
	for _, have := range checks {
		c.add(s, snap, node, rowKey{check: have.ID})
	}
	for checkID := range s.table.owned[id] {
		if !catalog.IsTagCheck(checkID) {
			c.want.checks[checkID] = s.states[checkID].row
			c.add(s, snap, node, rowKey{check: checkID})
		}
	}
}

// addAll extends the comparison by all rows of the store. c.have must hold all rows of the catalog. The caller holds
// s.mu.
func (c *comparison) addAll(s *Store) {
	maps.Copy(c.want.instances, s.instances)
	for id := range s.instances {
		c.services[id] = true
	}
	for id, st := range s.states {
		if !catalog.IsTagCheck(id) {
			c.want.checks[id] = st.row
		}
	}
}

// update replaces the entries of a map by service ID that the comparison covers.
func (c *comparison) update(tags, next map[string][]string) (changed bool) {
	for id := range c.services {
		old, had := tags[id]
		now, has := next[id]
		changed = changed || had != has || !slices.Equal(old, now)
		if has {
			tags[id] = now
		} else {
			delete(tags, id)
		}
	}
	return changed
}
