package state

import (
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/health"
)

// ServiceCensus counts the instances of one service.
type ServiceCensus struct {
	Service string // in lower case, because DNS takes all spellings together
	health.Census
	// EndlessMaintenance counts the instances that have maintenance of their own without an end. Holds do not count.
	EndlessMaintenance int
}

// Census counts the instances of all services, sorted by name. It ignores ACLs.
//
// Every scrape of a server calls it. So it reads instances and checks in one pass, and unpacks few of them.
func (s *Snapshot) Census() []ServiceCensus {
	services := map[string]*serviceTally{}
	checks := newCheckCursor(s.tables)
	for row := range s.instances.packed.all() {
		keys := row.Read()
		node, id, name := keys.Text(), keys.Text(), catalog.Fold(keys.Text())
		service := services[name]
		if service == nil {
			service = &serviceTally{}
			services[name] = service
		}
		own := checks.of(node, id)
		is := health.Of(nil, own, nil)
		if is.Status == catalog.Critical && isGuarded(row) { // guards keep only critical instances
			is = health.Of(unpackInstance(row), own, s.transition(node, id))
		}
		service.add(is)
		if is.Status == catalog.Maintenance && slices.ContainsFunc(own, isEndlessForInstance) {
			service.endless++
		}
	}
	out := make([]ServiceCensus, 0, len(services))
	settings := health.Settings{OnlyPassing: s.OnlyPassing()}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		service := services[name]
		out = append(out, ServiceCensus{name, health.Count(service.groups, s.brake(name).Holds(), settings), service.endless})
	}
	return out
}

func isEndlessForInstance(c *catalog.Check) bool {
	return c.ServiceID != "" && !health.FromOverlay(c) && c.IsEndlessMaintenance()
}

// NodesInEndlessMaintenance returns the names of the nodes whose maintenance has no end, sorted. It ignores ACLs.
func (s *Snapshot) NodesInEndlessMaintenance() (nodes []string) {
	for row := range s.checks.packed.all() {
		if row.Key(checkID) == catalog.NodeMaintenance && unpackCheck(row).IsEndlessMaintenance() {
			nodes = append(nodes, row.Key(checkNode))
		}
	}
	return nodes
}

// serviceTally collects the instances of one service.
type serviceTally struct {
	groups  []health.Group
	endless int
}

func (t *serviceTally) add(is health.Instance) {
	for n := range t.groups {
		if t.groups[n].Instance == is {
			t.groups[n].Count++
			return
		}
	}
	t.groups = append(t.groups, health.Group{Instance: is, Count: 1})
}

// checkCursor finds the checks of instances that are visited in the order of node and ID.
type checkCursor struct {
	ahead  []*checkRow // sorted by node and owner
	node   string
	ofNode int // the first of found are the node's own checks
	found  []*catalog.Check
}

func newCheckCursor(t *tables) *checkCursor {
	rows := make([]*checkRow, 0, t.checks.len())
	return &checkCursor{ahead: slices.AppendSeq(rows, t.checks.packed.rows(checksByOwner, nil))}
}

// of returns the checks of an instance and its node, as [unpackHealth] reads them. They are valid until the next call.
func (c *checkCursor) of(node, id string) []*catalog.Check {
	if node != c.node {
		c.node, c.found = node, c.found[:0]
		c.take("")
		c.ofNode = len(c.found)
	}
	c.found = c.found[:c.ofNode]
	c.take(id)
	return c.found
}

// take moves past the checks of an owner on the current node, and adds them to found.
func (c *checkCursor) take(owner string) {
	for ; len(c.ahead) > 0; c.ahead = c.ahead[1:] {
		keys := c.ahead[0].Read()
		order := 0
		if node := keys.Text(); node != c.node {
			order = catalog.CompareFold(node, c.node)
		}
		if order == 0 {
			keys.SkipText()
			order = strings.Compare(keys.Text(), owner)
		}
		if order > 0 {
			return
		}
		if order == 0 {
			unpackHealth(c.ahead[0], c.nextSlot())
		}
	}
}

// nextSlot extends found by one check, and reuses the memory of an earlier one.
func (c *checkCursor) nextSlot() *catalog.Check {
	n := len(c.found)
	c.found = slices.Grow(c.found, 1)[:n+1]
	if c.found[n] == nil {
		c.found[n] = new(catalog.Check)
	}
	return c.found[n]
}
