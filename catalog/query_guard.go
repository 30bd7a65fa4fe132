package catalog

// Transition returns an instance's health transition, or nil.
func (s *Snapshot) Turn(node, id string) *HealthTransition {
	return ifVisible(s, s.transition(node, id))
}

// Transitions returns all health transitions, sorted by node and ID. The channel closes when a transition or brake
// changes.
func (s *Snapshot) Turns() ([]*HealthTransition, <-chan struct{}) {
	return visible(s, collect(s.transitions.rows(byID, nil))), s.watch(watchAnyGuard())
}

// FailurePinned reports whether a failure must be kept, because DNS answers still depend on it.
func (s *Snapshot) Held(failure *HealthTransition) bool { return s.failurePinned(failure) }

// Brakes returns all brakes, sorted by service.
func (s *Snapshot) Brakes() ([]*Brake, QueryIndex) {
	return visible(s, collect(s.brakes.rows(byID, nil))), s.queryIndex(resBrakes)
}

// WatchBrake returns a service's brake, or nil. The channel closes when the brake or a transition of the service
// changes.
func (s *Snapshot) WatchBrake(service string) (*Brake, <-chan struct{}) {
	return ifVisible(s, s.brake(service)), s.watch(watchGuards(service))
}
