package catalog

import (
	"cmp"
	"strings"
)

// PreparedQueries returns all prepared queries, sorted by ID.
func (s *Snapshot) PreparedQueries() ([]*PreparedQuery, QueryIndex) {
	return visible(s, collect(s.queries.rows(byID, nil))), s.queryIndex(resQueries)
}

// PreparedQuery returns the query with an ID, or nil. The index is the query's own, but the channel closes for any
// query.
func (s *Snapshot) PreparedQuery(id string) (*PreparedQuery, QueryIndex) {
	q, m := s.query(id), s.queryIndex(resQueries)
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
func (s *Snapshot) FindPreparedQuery(name string) (*PreparedQuery, <-chan struct{}) {
	return s.findQuery(name), s.queryIndex(resQueries).Changed
}

// HasPreparedQuery reports whether [Snapshot.FindPreparedQuery] finds a query.
func (s *Snapshot) HasPreparedQuery(name string) bool { return s.findQuery(name) != nil }

func (s *Snapshot) findQuery(name string) *PreparedQuery {
	if IsUUID(name) {
		if q := s.query(name); q != nil && q.Template == nil { // a template needs a name to expand
			return q
		}
		return nil
	}
	if name == "" {
		return nil
	}
	if q := s.queryNamed(name, false); q != nil && q.Template == nil {
		return q
	}
	for key := name; ; {
		// Templates are sorted in reverse, so this finds the greatest prefix that is not after key.
		t := s.queries.first(queriesByPrefix, templatesUpTo(key))
		if t == nil || len(t.Name) <= len(name) && EqualFold(t.Name, name[:len(t.Name)]) {
			return t
		}
		key = key[:commonPrefix(key, t.Name)] // any shorter match is also a prefix of this
	}
}

func commonPrefix(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && FoldByte(a[n]) == FoldByte(b[n]) {
		n++
	}
	return n
}

// HasPreparedQueryBelow reports whether a query's name ends in "." + suffix, or a template could match such a name.
func (s *Snapshot) HasPreparedQueryBelow(suffix string) bool {
	if first := s.queries.first(queriesBySuffix, nil); first != nil && suffixKey(first) == "" {
		return true // templates that match dots sort first
	}
	return s.queries.first(queriesBySuffix, queriesEnding("."+suffix)) != nil
}

// WatchPreparedQueryBelow is [Snapshot.HasPreparedQueryBelow] with a watch channel.
func (s *Snapshot) WatchPreparedQueryBelow(suffix string) (bool, <-chan struct{}) {
	return s.HasPreparedQueryBelow(suffix), s.queryIndex(resQueries).Changed
}

// matchesDots reports whether q is a template that appears to be meant for names with dots.
func matchesDots(q *PreparedQuery) bool {
	return q.Template != nil && (strings.Contains(q.Name, ".") || strings.Contains(q.Template.Regexp, `\.`) || strings.Contains(q.Template.Regexp, "[.]"))
}

// suffixKey returns a query's key in the index by suffix.
func suffixKey(q *PreparedQuery) string {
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

func queriesLayout() *layout[PreparedQuery] {
	byUUID := func(a, b *PreparedQuery) int { return CompareFold(a.ID, b.ID) }
	return &layout[PreparedQuery]{
		indexes: []index[PreparedQuery]{
			{order: byUUID},
			{
				order:    func(a, b *PreparedQuery) int { return cmp.Or(CompareFold(a.Name, b.Name), byUUID(a, b)) },
				includes: func(q *PreparedQuery) bool { return q.Name != "" },
			},
			{
				order:    func(a, b *PreparedQuery) int { return cmp.Or(CompareFold(b.Name, a.Name), byUUID(a, b)) },
				includes: func(q *PreparedQuery) bool { return q.Template != nil },
			},
			{
				order: func(a, b *PreparedQuery) int {
					return cmp.Or(compareSuffixes(suffixKey(a), suffixKey(b), false), byUUID(a, b))
				},
				includes: func(q *PreparedQuery) bool { return matchesDots(q) || strings.Contains(q.Name, ".") },
			},
			{
				order:    func(a, b *PreparedQuery) int { return cmp.Or(strings.Compare(a.Session, b.Session), byUUID(a, b)) },
				includes: func(q *PreparedQuery) bool { return q.Session != "" },
			},
		},
		watches: func(*PreparedQuery, func(watchKey)) {}, // watched through their resource
	}
}

// compareSuffixes compares two names from their ends, ignoring case. With partly, a name that ends with b equals b.
func compareSuffixes(a, b string, partly bool) int {
	for i := 1; i <= min(len(a), len(b)); i++ {
		if c := cmp.Compare(FoldByte(a[len(a)-i]), FoldByte(b[len(b)-i])); c != 0 {
			return c
		}
	}
	if partly && len(a) >= len(b) {
		return 0
	}
	return cmp.Compare(len(a), len(b))
}

func queryOf(id string) Span[PreparedQuery] {
	return func(q *PreparedQuery) int { return CompareFold(q.ID, id) }
}

func queriesOf(session string) Span[PreparedQuery] {
	return func(q *PreparedQuery) int { return strings.Compare(q.Session, session) }
}

func queriesNamed(name string) Span[PreparedQuery] {
	return func(q *PreparedQuery) int { return CompareFold(q.Name, name) }
}

// templatesUpTo selects the templates whose prefix does not sort after name.
func templatesUpTo(name string) Span[PreparedQuery] {
	return func(q *PreparedQuery) int {
		if CompareFold(q.Name, name) > 0 {
			return -1
		}
		return 0
	}
}

func queriesEnding(suffix string) Span[PreparedQuery] {
	return func(q *PreparedQuery) int { return compareSuffixes(suffixKey(q), suffix, true) }
}

func (t *tables) query(id string) *PreparedQuery { return t.queries.first(byID, queryOf(id)) }

// queryNamed returns the query or template with a name. For an empty name and template set, it returns the catch-all
// template.
func (t *tables) queryNamed(name string, template bool) *PreparedQuery {
	switch {
	case name != "":
		return t.queries.first(queriesByName, queriesNamed(name))
	case template:
		return t.queries.first(queriesByPrefix, func(q *PreparedQuery) int { return -len(q.Name) })
	}
	return nil
}
