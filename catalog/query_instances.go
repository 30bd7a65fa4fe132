package catalog

// RowsIndex returns the query index of all nodes, instances and checks. It scans the instances.
func (s *Snapshot) RowsMark() QueryIndex {
	index := max(s.queryIndex(resNodes).Index, s.queryIndex(resChecks).Index, s.InstancesMark().Index)
	return QueryIndex{Index: index, Changed: s.watch(watchAnyRow())}
}

// InstancesIndex returns the query index of all instances. It scans them. For names and tags alone use
// [Snapshot.Services], whose index moves less often.
func (s *Snapshot) InstancesMark() QueryIndex {
	m := s.queryIndex(resServiceList) // covers removed instances, which leave no row
	m.Changed = s.watch(watchAnyInstance())
	for i := range s.instances.packed.all() {
		m.Index = max(m.Index, instanceModified(i))
	}
	return m
}
