package catalog

import "slices"

func applySetPreparedQuery(t *tx, c *SetPreparedQuery) (Result, error) {
	q := c.Query
	if !c.Checked {
		q.TokenHash = nil // knowing a hash does not prove possession of the token
		if t.level < LevelACL {
			q.Token = "" // older servers drop it, and all servers must store the same row
		}
	}
	if err := q.ValidateFields(); err != nil {
		return Result{}, err
	}
	old := t.query(q.ID)
	if err := checkQueryFits(c, t, old); err != nil {
		return Result{}, err
	}
	q.CreateIndex, q.ModifyIndex = t.index, t.index
	if old != nil {
		q.CreateIndex = old.CreateIndex
	}
	q.Compile()
	put(t, &t.queries, &q)
	t.touch(resQueries)
	t.feed = append(t.feed, &SetPreparedQuery{Query: q.Redact(), Checked: true})
	return Result{OK: true}, nil
}

// checkQueryFits returns an error if the query conflicts with the state.
func checkQueryFits(c *SetPreparedQuery, t *tx, old *PreparedQuery) error {
	q := &c.Query
	if other := t.queryNamed(q.Name, q.Template != nil); other != nil && other.ID != q.ID {
		if q.Name == "" {
			return Errorf(Conflict, "Name: there is a template for all names already, %s", other.ID)
		}
		return Errorf(Conflict, "Name: %q is that of query %s already", q.Name, other.ID)
	}
	switch {
	case c.Checked:
		return nil
	case c.Update && old == nil:
		return Errorf(NotFound, "Cannot modify non-existent prepared query: '%s'", q.ID)
	case !c.Update && old != nil:
		return Errorf(Conflict, "there is a query with id %q already", q.ID)
	case old == nil && t.queries.len() >= MaxPreparedQueries:
		return Errorf(TooLarge, "there are %d prepared queries, which is the limit", MaxPreparedQueries)
	case q.Session != "" && t.session(q.Session) == nil:
		return Errorf(NotFound, "invalid session %q", q.Session)
	}
	return nil
}

func applyDeletePreparedQuery(t *tx, c *DeletePreparedQuery) (Result, error) {
	q := t.query(c.ID)
	if q == nil {
		return Result{}, Errorf(NotFound, "Cannot modify non-existent prepared query: '%s'", c.ID)
	}
	t.removeQuery(q)
	return Result{OK: true}, nil
}

// removeQuery deletes a query and tells the followers. They have no sessions, so they cannot derive the deletion.
func (t *tx) removeQuery(q *PreparedQuery) {
	remove(t, &t.queries, q)
	t.touch(resQueries)
	t.feed = append(t.feed, &DeletePreparedQuery{q.ID})
}

// removeQueriesOf deletes the queries of an ending session.
func (t *tx) removeQueriesOf(session string) {
	for _, q := range slices.Collect(t.queries.rows(queriesBySession, queriesOf(session))) {
		t.removeQuery(q)
	}
}
