package catalog

// Session returns a session, or nil.
func (s *Snapshot) Session(id string) (*Session, QueryIndex) {
	return ifVisible(s, s.session(id)), s.queryIndex(resSession(id), resSessionGone)
}

// Sessions returns all sessions, sorted by ID.
func (s *Snapshot) Sessions() ([]*Session, QueryIndex) {
	return visible(s, collect(s.sessions.rows(byID, nil))), s.queryIndex(resSessions)
}

// SessionsOn returns a node's sessions, sorted by ID.
func (s *Snapshot) SessionsOn(node string) ([]*Session, QueryIndex) {
	return visible(s, collect(s.sessions.rows(sessionsByNode, sessionsOn(node)))), s.queryIndex(resSessionsOn(node), resSessionGone)
}

// Delays returns the running lock delays. The channel closes when they change.
func (s *Snapshot) Delays() ([]*LockDelay, <-chan struct{}) {
	return visible(s, collect(s.delays.rows(byID, nil))), s.watch(watchDelays())
}

// ChecksIndex returns the query index of all checks.
func (s *Snapshot) ChecksMark() QueryIndex { return s.queryIndex(resChecks) }
