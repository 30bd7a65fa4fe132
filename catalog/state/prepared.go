package state

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/internal/btree"
)

func applySetPreparedQuery(t *tx, c *command.SetPreparedQuery) (command.Result, error) {
	q := c.Query
	if !c.Checked {
		q.TokenHash = nil // knowing a hash does not prove possession of the token
		if t.level < catalog.LevelACL {
			q.Token = "" // older servers drop it, and all servers must store the same row
		}
	}
	if t.level < 4 {
		q.RemoveEmptyTags = false // older servers drop it
	}
	if err := q.ValidateFields(); err != nil {
		return command.Result{}, err
	}
	old := t.query(q.ID)
	if err := checkQueryFits(c, t, old); err != nil {
		return command.Result{}, err
	}
	q.CreateIndex, q.ModifyIndex = t.index, t.index
	if old != nil {
		q.CreateIndex = old.CreateIndex
	}
	q.Compile()
	put(t, &t.queries, &q)
	t.touch(resQueries)
	t.sendToFollowers(allFollowers, &command.SetPreparedQuery{Query: q.Redact(), Checked: true})
	return command.Result{OK: true}, nil
}

// checkQueryFits returns an error if the query conflicts with the state.
func checkQueryFits(c *command.SetPreparedQuery, t *tx, old *catalog.PreparedQuery) error {
	q := &c.Query
	if other := t.queryNamed(q.Name, q.Template != nil); other != nil && other.ID != q.ID {
		if q.Name == "" {
			return catalog.Errorf(catalog.Conflict, "Name: there is a template for all names already, %s", other.ID)
		}
		return catalog.Errorf(catalog.Conflict, "Name: %q is that of query %s already", q.Name, other.ID)
	}
	switch {
	case c.Checked:
		return nil
	case c.Update && old == nil:
		return catalog.Errorf(catalog.NotFound, "Cannot modify non-existent prepared query: '%s'", q.ID)
	case !c.Update && old != nil:
		return catalog.Errorf(catalog.Conflict, "there is a query with id %q already", q.ID)
	case old == nil && t.queries.len() >= catalog.MaxPreparedQueries:
		return catalog.Errorf(catalog.TooLarge, "there are %d prepared queries, which is the limit", catalog.MaxPreparedQueries)
	case q.Session != "" && t.session(q.Session) == nil:
		return catalog.Errorf(catalog.NotFound, "invalid session %q", q.Session)
	}
	return nil
}

func applyDeletePreparedQuery(t *tx, c *command.DeletePreparedQuery) (command.Result, error) {
	q := t.query(c.ID)
	if q == nil {
		return command.Result{}, catalog.Errorf(catalog.NotFound, "Cannot modify non-existent prepared query: '%s'", c.ID)
	}
	t.removeQuery(q)
	return command.Result{OK: true}, nil
}

// removeQuery deletes a query and tells the followers. They have no sessions, so they cannot derive the deletion.
func (t *tx) removeQuery(q *catalog.PreparedQuery) {
	remove(t, &t.queries, q)
	t.touch(resQueries)
	t.sendToFollowers(allFollowers, &command.DeletePreparedQuery{ID: q.ID})
}

// removeQueriesOf deletes the queries of an ending session.
func (t *tx) removeQueriesOf(session string) {
	for _, q := range slices.Collect(t.queries.rows(queriesBySession, queriesOf(session))) {
		t.removeQuery(q)
	}
}

// PreparedQueries returns all prepared queries, sorted by ID.
func (s *Snapshot) PreparedQueries() ([]*catalog.PreparedQuery, QueryIndex) {
	return visible(s, slices.Collect(tablesOf(s).queries.rows(byID, nil))), s.queryIndex(resQueries)
}

// PreparedQuery returns the query with an ID, or nil. The index is the query's own, but the channel closes for any
// query.
func (s *Snapshot) PreparedQuery(id string) (*catalog.PreparedQuery, QueryIndex) {
	q, m := tablesOf(s).query(id), s.queryIndex(resQueries)
	if q != nil {
		m.Index = max(q.ModifyIndex, s.versionIndex(resRestored))
		if hasRule(q) { // otherwise knowing the ID is enough
			q = ifVisible(s, q)
		}
	}
	return q, m
}

// FindPreparedQuery looks up a query by ID, then by name, then by the template with the longest matching prefix. It
// ignores case, and returns nil if nothing matches. The channel closes when the result may have changed.
func (s *Snapshot) FindPreparedQuery(name string) (*catalog.PreparedQuery, <-chan struct{}) {
	return s.findQuery(name), s.queryIndex(resQueries).Changed
}

// HasPreparedQuery reports whether [Snapshot.FindPreparedQuery] finds a query.
func (s *Snapshot) HasPreparedQuery(name string) bool { return s.findQuery(name) != nil }

func (s *Snapshot) findQuery(name string) *catalog.PreparedQuery {
	if catalog.IsUUID(name) {
		if q := tablesOf(s).query(name); q != nil && q.Template == nil { // a template needs a name to expand
			return q
		}
		return nil
	}
	if name == "" {
		return nil
	}
	if q := tablesOf(s).queryNamed(name, false); q != nil && q.Template == nil {
		return q
	}
	for key := name; ; {
		// Templates are sorted in reverse, so this finds the greatest prefix that is not after key.
		t := tablesOf(s).queries.first(queriesByPrefix, templatesUpTo(key))
		if t == nil || len(t.Name) <= len(name) && catalog.EqualFold(t.Name, name[:len(t.Name)]) {
			return t
		}
		key = key[:foldedPrefixLen(key, t.Name)] // any shorter match is also a prefix of this
	}
}

// foldedPrefixLen returns the length of the prefix that two names share, ignoring ASCII case.
func foldedPrefixLen(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && catalog.FoldByte(a[n]) == catalog.FoldByte(b[n]) {
		n++
	}
	return n
}

// HasPreparedQueryBelow reports whether a query's name ends in "." + suffix, or a template could match such a name.
func (s *Snapshot) HasPreparedQueryBelow(suffix string) bool {
	if first := tablesOf(s).queries.first(queriesBySuffix, nil); first != nil && suffixKey(first) == "" {
		return true // templates that match dots sort first
	}
	return tablesOf(s).queries.first(queriesBySuffix, queriesEnding("."+suffix)) != nil
}

// WatchPreparedQueryBelow is [Snapshot.HasPreparedQueryBelow] with a watch channel.
func (s *Snapshot) WatchPreparedQueryBelow(suffix string) (bool, <-chan struct{}) {
	return s.HasPreparedQueryBelow(suffix), s.queryIndex(resQueries).Changed
}

// matchesDots reports whether q is a template that appears to be meant for names with dots.
func matchesDots(q *catalog.PreparedQuery) bool {
	return q.Template != nil && (strings.Contains(q.Name, ".") || strings.Contains(q.Template.Regexp, `\.`) || strings.Contains(q.Template.Regexp, "[.]"))
}

// suffixKey returns a query's key in the index by suffix.
func suffixKey(q *catalog.PreparedQuery) string {
	if matchesDots(q) {
		return ""
	}
	return q.Name
}

// Indexes of prepared queries.
const (
	queriesByName    = 1
	queriesByPrefix  = 2 // templates, in reverse order
	queriesBySuffix  = 3 // names with a dot, compared from the end
	queriesBySession = 4
)

func queriesTable() descriptor {
	byUUID := func(a, b *catalog.PreparedQuery) int { return catalog.CompareFold(a.ID, b.ID) }
	return &tableDescriptor[catalog.PreparedQuery]{
		rowType: rowType[catalog.PreparedQuery]{
			kind: recordPreparedQuery, name: "prepared queries", copied: true,
			redact:  func(q *catalog.PreparedQuery) *catalog.PreparedQuery { return new(q.Redact()) },
			decoded: (*catalog.PreparedQuery).Compile,
			size:    sizeAsKey[catalog.PreparedQuery],
			writes:  func(w *Writes) *[]Write[catalog.PreparedQuery] { return &w.Queries },
		},
		field: func(t *tables) *table[catalog.PreparedQuery] { return &t.queries },
		indexes: []index[catalog.PreparedQuery]{
			{order: byUUID},
			{
				order: func(a, b *catalog.PreparedQuery) int {
					return cmp.Or(catalog.CompareFold(a.Name, b.Name), byUUID(a, b))
				},
				includes: func(q *catalog.PreparedQuery) bool { return q.Name != "" },
			},
			{
				order: func(a, b *catalog.PreparedQuery) int {
					return cmp.Or(catalog.CompareFold(b.Name, a.Name), byUUID(a, b))
				},
				includes: func(q *catalog.PreparedQuery) bool { return q.Template != nil },
			},
			{
				order: func(a, b *catalog.PreparedQuery) int {
					return cmp.Or(compareSuffixes(suffixKey(a), suffixKey(b), false), byUUID(a, b))
				},
				includes: func(q *catalog.PreparedQuery) bool { return matchesDots(q) || strings.Contains(q.Name, ".") },
			},
			{
				order: func(a, b *catalog.PreparedQuery) int {
					return cmp.Or(strings.Compare(a.Session, b.Session), byUUID(a, b))
				},
				includes: func(q *catalog.PreparedQuery) bool { return q.Session != "" },
			},
		},
	}
}

// compareSuffixes compares two names from their ends, ignoring case. With partly, a name that ends with b equals b.
func compareSuffixes(a, b string, partly bool) int {
	for i := 1; i <= min(len(a), len(b)); i++ {
		if c := cmp.Compare(catalog.FoldByte(a[len(a)-i]), catalog.FoldByte(b[len(b)-i])); c != 0 {
			return c
		}
	}
	if partly && len(a) >= len(b) {
		return 0
	}
	return cmp.Compare(len(a), len(b))
}

func queryOf(id string) btree.Span[catalog.PreparedQuery] {
	return func(q *catalog.PreparedQuery) int { return catalog.CompareFold(q.ID, id) }
}

func queriesOf(session string) btree.Span[catalog.PreparedQuery] {
	return func(q *catalog.PreparedQuery) int { return strings.Compare(q.Session, session) }
}

func queriesNamed(name string) btree.Span[catalog.PreparedQuery] {
	return func(q *catalog.PreparedQuery) int { return catalog.CompareFold(q.Name, name) }
}

// templatesUpTo selects the templates whose prefix does not sort after name.
func templatesUpTo(name string) btree.Span[catalog.PreparedQuery] {
	return func(q *catalog.PreparedQuery) int {
		if catalog.CompareFold(q.Name, name) > 0 {
			return -1
		}
		return 0
	}
}

func queriesEnding(suffix string) btree.Span[catalog.PreparedQuery] {
	return func(q *catalog.PreparedQuery) int { return compareSuffixes(suffixKey(q), suffix, true) }
}

func (t *tables) query(id string) *catalog.PreparedQuery { return t.queries.first(byID, queryOf(id)) }

// queryNamed returns the query or template with a name. For an empty name and template set, it returns the catch-all
// template.
func (t *tables) queryNamed(name string, template bool) *catalog.PreparedQuery {
	switch {
	case name != "":
		return t.queries.first(queriesByName, queriesNamed(name))
	case template:
		return t.queries.first(queriesByPrefix, func(q *catalog.PreparedQuery) int { return -len(q.Name) })
	}
	return nil
}

// NearNode resolves a near parameter to a node name. It returns "" if there is none.
func (s *Snapshot) NearNode(near string, o catalog.QueryOrigin) string {
	switch near {
	case "_agent":
		return o.Agent
	case "_ip":
		if o.Client.IsValid() {
			if at := tablesOf(s).allNodesAt(o.Client); len(at) > 0 {
				return at[0].Name
			}
		}
		return ""
	}
	return near
}

// Arrange shuffles entries in place. If from names a node, it then sorts them by estimated distance from that node.
func (s *Snapshot) Arrange(entries []catalog.Entry, from string, rng *rand.Rand) {
	rng.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
	if from != "" {
		SortNear(s, from, entries, func(e catalog.Entry) string { return e.Node.Name })
	}
}
