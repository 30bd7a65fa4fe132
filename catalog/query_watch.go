package catalog

import "net/netip"

// The Watch queries also return a channel that closes when their result may have changed. It may close early but never
// late: it closes before the [State.Apply] that changed the result returns.

// WatchEntries is [Snapshot.Entries] with a watch channel. For an existing service the channel covers only that
// service. Otherwise it covers the list of services.
func (s *Snapshot) WatchEntries(service string) ([]Entry, <-chan struct{}) {
	entries := s.Entries(service)
	if len(entries) == 0 && s.instances.packed.first(instancesByService, instancesOf(service)) == nil {
		return nil, s.queryIndex(resServiceList).Changed
	}
	return entries, s.ServiceMark(service).Changed
}

// WatchNode is [Snapshot.Node] with a channel that covers the node's own row.
func (s *Snapshot) WatchNode(name string) (*Node, <-chan struct{}) {
	return s.Node(name), s.watch(watchNode(name))
}

// WatchNodeBelow is [Snapshot.HasNodeBelow] with a channel that covers all node rows.
func (s *Snapshot) WatchNodeBelow(suffix string) (bool, <-chan struct{}) {
	return s.HasNodeBelow(suffix), s.queryIndex(resNodes).Changed
}

// WatchNodesAt is [Snapshot.NodesAt] with a watch channel.
func (s *Snapshot) WatchNodesAt(a netip.Addr) ([]*Node, <-chan struct{}) {
	return s.NodesAt(a), s.watch(watchNodesAt(a))
}

// WatchInstancesAt is [Snapshot.InstancesAt] with a watch channel.
func (s *Snapshot) WatchInstancesAt(a netip.Addr) ([]*Instance, <-chan struct{}) {
	return s.InstancesAt(a), s.watch(watchInstancesAt(a))
}

// WatchChecksOfInstance is [Snapshot.ChecksOfInstance] with a watch channel.
func (s *Snapshot) WatchChecksOfInstance(node, id string) ([]*Check, <-chan struct{}) {
	return s.ChecksOfInstance(node, id), s.watch(watchChecksOf(node, id))
}
