package catalog

import "slices"

func applyCreateSession(t *tx, c *CreateSession) (Result, error) {
	s := c.Session
	if err := s.Validate(); err != nil {
		return Result{}, err
	}
	node := t.node(s.Node)
	switch {
	case node == nil:
		return Result{}, Errorf(NotFound, "Missing node registration")
	case t.session(s.ID) != nil:
		return Result{}, Errorf(Conflict, "there is a session with id %q already", s.ID)
	}
	for _, id := range slices.Concat(s.NodeChecks, s.ServiceChecks) {
		switch k := t.check(s.Node, id); {
		case k == nil:
			return Result{}, Errorf(NotFound, "Missing check '%s' registration", id)
		case k.Status == Critical:
			return Result{}, Errorf(Conflict, "Check '%s' is in critical state", id)
		}
	}
	s.Node, s.CreateIndex, s.ModifyIndex = node.Name, t.index, t.index
	put(t, &t.sessions, &s)
	t.touch(resSessions, resSession(s.ID), resSessionsOn(s.Node))
	return Result{OK: true}, nil
}

func applyDestroySession(t *tx, c *DestroySession) (Result, error) {
	if s := t.session(c.ID); s != nil {
		t.endSession(s)
	}
	return Result{OK: true}, nil
}

func applyEndDelays(t *tx, c *EndDelays) (Result, error) {
	for _, of := range c.Delays {
		if d := t.delay(string(of.Key)); d != nil && d.Index == of.Index {
			remove(t, &t.delays, d)
		}
	}
	return Result{OK: true}, nil
}

// endSession removes a session and releases or deletes its keys.
func (t *tx) endSession(s *Session) {
	for _, p := range slices.Collect(t.keys.rows(pairsBySession, pairsHeldBy(s.ID))) {
		if s.LockDelay > 0 {
			put(t, &t.delays, &LockDelay{Key: p.Key, Delay: s.LockDelay, Index: t.index})
		}
		if s.Behavior == DeleteKeys {
			t.removeKey(p)
			continue
		}
		free := *p
		free.Session, free.ModifyIndex = "", t.index
		put(t, &t.keys, &free)
	}
	t.removeQueriesOf(s.ID)
	remove(t, &t.sessions, s)
	t.touch(resSessions)
	t.dropResource(resSession(s.ID), resSessionGone)
	if t.sessions.first(sessionsByNode, sessionsOn(s.Node)) == nil {
		t.dropResource(resSessionsOn(s.Node), resSessionGone)
	} else {
		t.touch(resSessionsOn(s.Node))
	}
}

// endSessionsOn ends the sessions of a node that is being removed.
func (t *tx) endSessionsOn(node string) {
	for _, s := range slices.Collect(t.sessions.rows(sessionsByNode, sessionsOn(node))) {
		t.endSession(s)
	}
}

// endSessionsOfFailed ends the sessions that depend on a critical check. From level 1 on, serfHealth is exempt, so that
// an agent can restart without losing its locks. The leader ends those sessions by command after a grace period.
func (t *tx) endSessionsOfFailed(c *Check) {
	if c.Status == Critical && (c.ID != SerfHealth || t.level < 1) {
		t.endSessionsWith(c)
	}
}

// endSessionsWith ends the sessions that depend on a check.
func (t *tx) endSessionsWith(c *Check) {
	for _, s := range slices.Collect(t.sessions.rows(sessionsByNode, sessionsOn(c.Node))) {
		if s.Needs(c.ID) {
			t.endSession(s)
		}
	}
}

// removeCheck deletes a check. The caller touches the affected resources.
func (t *tx) removeCheck(c *Check) {
	remove(t, &t.checks, c)
	t.removeObservationsOf(c)
	t.endSessionsWith(c)
}
