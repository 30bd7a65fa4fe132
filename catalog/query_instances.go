package catalog

// RowsIndex returns the query index of all nodes, instances and checks. It scans the instances.
func (s *Snapshot) RowsMark() Mark {
	index := max(s.mark(resNodes).Index, s.mark(resChecks).Index, s.InstancesMark().Index)
	return Mark{Index: index, Changed: s.watch(watchAnyRow())}
}

// InstancesIndex returns the query index of all instances. It scans them. For names and tags alone use
// [Snapshot.Services], whose index moves less often.
func (s *Snapshot) InstancesMark() Mark {
	m := s.mark(resServiceList) // covers removed instances, which leave no row
	m.Changed = s.watch(watchAnyInstance())
	for i := range s.instances.kept.all() {
		m.Index = max(m.Index, instanceModified(i))
	}
	return m
}
