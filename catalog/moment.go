package catalog

// Generation identifies a completed commit of a state. If two snapshots have the same Generation, a result from the
// first is valid in the second as long as its watches have not fired.
type Generation struct {
	state   *State
	version uint64
}

// Generation returns the generation at which the snapshot was taken.
func (s *Snapshot) Moment() Generation { return s.generation }

// SameState reports whether two generations belong to the same State.
func (m Generation) SameState(o Generation) bool { return m.state == o.state }

func (m Generation) next() Generation { return Generation{m.state, m.version + 1} }

// Snapshot returns a consistent view of all rows. It is one atomic load and needs no release.
func (s *State) Snapshot() *Snapshot { return s.current.Load() }
