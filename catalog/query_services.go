package catalog

// ServiceNames returns up to limit service names, sorted and deduplicated ignoring case. It costs one lookup per name,
// however many instances there are. The query index is that of [Snapshot.Services].
func (s *Snapshot) ServiceNames(limit int) ([]string, QueryIndex) {
	var out []string
	last := "" // sorts before every name
	for len(out) < limit {
		i := s.instances.packed.first(instancesByService, instancesPast(last))
		if i == nil {
			break
		}
		last = i.Key(instanceName)
		if !s.hidesService(last) {
			out = append(out, last)
		}
	}
	return out, s.queryIndex(resServiceList)
}

// EntryOf returns an instance of this snapshot together with its node and checks.
func (s *Snapshot) EntryOf(i *Instance) Entry {
	checks := append(s.ChecksOfInstance(i.Node, ""), s.ChecksOfInstance(i.Node, i.ID)...)
	return Entry{Node: s.Node(i.Node), Instance: i, Checks: checks}
}
