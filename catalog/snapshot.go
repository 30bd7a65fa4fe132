package catalog

import (
	"net/netip"
	"slices"
)

// Snapshot is a consistent read-only view of a State. It is safe for concurrent use. The rows that it returns must not
// be modified.
type Snapshot struct {
	*tables
	// Index is the raft index of the rows. During a commit it may lag behind them.
	Index      uint64
	generation Generation
	reader     *reader // nil: no ACL filtering
}

// QueryIndex says when a query's result last changed, and when to query again.
type QueryIndex struct {
	// Index is the raft index of the last change, at least 1. It never falls, even when rows are deleted.
	Index uint64
	// Changed closes when the result may have changed. It may close early, so a blocking query compares Index again and
	// keeps waiting if it has not risen.
	Changed <-chan struct{}
}

// queryIndex returns a resource's query index. If the resource does not exist, it uses the first fallback that does.
func (s *Snapshot) queryIndex(resource string, fallback ...string) QueryIndex {
	v := s.version(resource)
	for _, f := range fallback {
		if v == nil {
			v = s.version(f)
		}
	}
	m := QueryIndex{Index: 1, Changed: s.watch(watchResource(resource))}
	if v != nil {
		m.Index = max(m.Index, v.Index)
	}
	return m
}

// ServiceIndex returns the query index of a service: its instances, their checks, their nodes and those nodes' checks.
func (s *Snapshot) ServiceMark(service string) QueryIndex {
	return s.queryIndex(resService(service), resServiceGone)
}

// NodeIndex returns the query index of a node and everything on it.
func (s *Snapshot) NodeMark(node string) QueryIndex { return s.queryIndex(resNode(node), resNodeGone) }

// Node returns a node by name, ignoring case, or nil.
func (s *Snapshot) Node(name string) *Node {
	return ifVisible(s, s.node(name))
}

// NodeByID returns the node with a UUID, or nil.
func (s *Snapshot) NodeByID(id string) *Node {
	if id == "" {
		return nil
	}
	return ifVisible(s, s.nodeByUUID(id))
}

// Nodes returns all nodes, sorted by name.
func (s *Snapshot) Nodes() ([]*Node, QueryIndex) {
	return visible(s, collect(s.nodes.rows(byID, nil))), s.queryIndex(resNodes)
}

// NodesAt returns the nodes whose address is a, followed by those that have it as lan_ipv4 or lan_ipv6.
func (s *Snapshot) NodesAt(a netip.Addr) []*Node { return visible(s, s.allNodesAt(a)) }

func (t *tables) allNodesAt(a netip.Addr) []*Node {
	tagged := taggedAt(a, nodeKey(byFamily(a, nodeIPv4, nodeIPv6)))
	return append(collect(t.nodes.rows(nodesByAddress, nodesAt(a))), collect(t.nodes.rows(byFamily(a, nodesByIPv4, nodesByIPv6), tagged))...)
}

// InstancesAt is like NodesAt for instances with their own address.
func (s *Snapshot) InstancesAt(a netip.Addr) []*Instance {
	tagged := taggedAt(a, instanceKey(byFamily(a, instanceIPv4, instanceIPv6)))
	all := collect(s.instances.rows(instancesByAddress, instancesAt(a)))
	return visible(s, append(all, collect(s.instances.rows(byFamily(a, instancesByIPv4, instancesByIPv6), tagged))...))
}

// Instance returns one instance on a node, or nil.
func (s *Snapshot) Instance(node, id string) *Instance {
	return ifVisible(s, s.instance(node, id))
}

// InstancesOn returns a node's instances, sorted by ID.
func (s *Snapshot) InstancesOn(node string) []*Instance {
	return visible(s, collect(s.instances.rows(byID, instancesOn(node))))
}

// InstancesOf returns a service's instances, sorted by node and ID.
func (s *Snapshot) InstancesOf(service string) []*Instance {
	return visible(s, collect(s.instances.rows(instancesByService, instancesOf(service))))
}

// Instances yields every instance, sorted by node and ID.
func (s *Snapshot) Instances(yield func(*Instance) bool) {
	if s.reader == nil {
		s.instances.rows(byID, nil)(yield)
		return
	}
	for i := range s.instances.rows(byID, nil) {
		if !hidden(s, i) && !yield(i) {
			return
		}
	}
}

// HasService reports whether a service has any instance.
func (s *Snapshot) HasService(service string) bool {
	i := s.instances.packed.first(instancesByService, instancesOf(service))
	return i != nil && !s.hidesService(i.Key(instanceName))
}

// Services maps each service name to the sorted tags of all its instances. Names that differ only in case are separate
// entries.
func (s *Snapshot) Services() (map[string][]string, QueryIndex) {
	out := map[string][]string{}
	tags := tagSets{}
	for i := range s.instances.packed.all() {
		if name := i.Key(instanceName); !s.hidesService(name) {
			tags.add(name, tagsOf(i))
		}
	}
	for name, set := range tags {
		out[name] = set.sorted()
	}
	return out, s.queryIndex(resServiceList)
}

// Check returns one check of a node or of an instance on it, or nil.
func (s *Snapshot) Check(node, id string) *Check {
	return ifVisible(s, s.check(node, id))
}

// ChecksOn returns all checks on a node, including those of its instances, sorted by ID.
func (s *Snapshot) ChecksOn(node string) []*Check {
	return visible(s, collect(s.checks.rows(byID, checksOn(node))))
}

// ChecksOfInstance returns an instance's checks. An empty ID gives the node's own checks.
func (s *Snapshot) ChecksOfInstance(node, id string) []*Check {
	return visible(s, collect(s.checks.rows(checksByOwner, checksOf(node, id))))
}

// ChecksOfService returns the checks of all instances of a service.
func (s *Snapshot) ChecksOfService(service string) []*Check {
	var out []*Check
	for i := range s.instances.rows(instancesByService, instancesOf(service)) {
		out = append(out, s.ChecksOfInstance(i.Node, i.ID)...)
	}
	return out
}

// ChecksIn returns all checks with a status. "any" matches every check.
func (s *Snapshot) ChecksIn(status Status) ([]*Check, QueryIndex) {
	var out []*Check
	for c := range s.checks.rows(byID, nil) {
		if (status == "any" || c.Status == status) && !hidden(s, c) {
			out = append(out, c)
		}
	}
	return out, s.queryIndex(resChecks)
}

// Entry is an instance with the rows that its health depends on.
type Entry struct {
	Node     *Node
	Instance *Instance
	Checks   []*Check // the node's first, then the instance's
}

// Status returns the worst status among the entry's checks.
func (e *Entry) Status() Status { return Worst(e.Checks) }

// Outdated reports whether the entry's agent cannot reach a server, so that its status may be stale.
func (e *Entry) Outdated() bool {
	return slices.ContainsFunc(e.Checks, func(c *Check) bool { return c.ID == SerfHealth && c.Output == NoServerOutput })
}

// Entries returns a service's instances with their nodes and checks, sorted by node and ID.
func (s *Snapshot) Entries(service string) []Entry {
	var out []Entry
	type host struct {
		node   *Node
		checks []*Check
	}
	hosts := map[string]host{}
	for i := range s.instances.rows(instancesByService, instancesOf(service)) {
		if hidden(s, i) {
			continue // a caller that may read the instance may also read its node and checks
		}
		on, known := hosts[i.Node]
		if !known {
			on = host{s.Node(i.Node), s.ChecksOfInstance(i.Node, "")}
			hosts[i.Node] = on
		}
		checks := make([]*Check, 0, len(on.checks)+1)
		checks = append(checks, on.checks...)
		for c := range s.checks.rows(checksByOwner, checksOf(i.Node, i.ID)) {
			checks = append(checks, c)
		}
		out = append(out, Entry{Node: on.node, Instance: i, Checks: checks})
	}
	return out
}

func collect[T any](seq func(yield func(*T) bool)) []*T {
	var out []*T
	for row := range seq {
		out = append(out, row)
	}
	return out
}
