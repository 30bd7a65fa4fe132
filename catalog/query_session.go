package catalog

// Session returns a session, or nil.
func (s *Snapshot) Session(id string) (*Session, Mark) {
	return seen(s, s.session(id)), s.mark(resSession(id), resSessionGone)
}

// Sessions returns all sessions, sorted by ID.
func (s *Snapshot) Sessions() ([]*Session, Mark) {
	return visible(s, collect(s.sessions.rows(byID, nil))), s.mark(resSessions)
}

// SessionsOn returns a node's sessions, sorted by ID.
func (s *Snapshot) SessionsOn(node string) ([]*Session, Mark) {
	return visible(s, collect(s.sessions.rows(sessionsByNode, sessionsOn(node)))), s.mark(resSessionsOn(node), resSessionGone)
}

// Delays returns the running lock delays. The channel closes when they change.
func (s *Snapshot) Delays() ([]*Delay, <-chan struct{}) {
	return visible(s, collect(s.delays.rows(byID, nil))), s.watch(watchDelays())
}

// ChecksIndex returns the query index of all checks.
func (s *Snapshot) ChecksMark() Mark { return s.mark(resChecks) }
