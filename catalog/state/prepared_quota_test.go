package state

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

func TestQueryQuota(t *testing.T) {
	const random = "6ba7b810-9dad-41d1-80b4-00c04fd430c8"
	full, other := queryID(901), queryID(902) // accessor IDs
	set := func(id string, kilobytes int) *command.SetPreparedQuery {
		tags := slices.Repeat([]string{strings.Repeat("a", 496)}, 2*kilobytes)
		return &command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: id, Service: catalog.ServiceQuery{Service: "web", Tags: tags}}}
	}
	nth := func(n int, accessor string) string { return QueryID(queryID(n)[28:]+random[8:], accessor) }
	s := New()
	for n := range 33 { // the state takes more than a quota, as in earlier releases
		apply(t, s, set(nth(n, full), 32), set(nth(n, ""), 32))
	}
	apply(t, s, set(nth(40, full), 0), set(nth(40, ""), 0), set(nth(40, other), 0))
	named := set(nth(50, acl.AnonymousID), 0)
	named.Query.Name = "q"
	for _, tt := range []struct {
		name, accessor, rules string
		command               *command.SetPreparedQuery
		want                  string
	}{
		{"a new query", other, "", set(nth(50, other), 32), ""},
		{"a query grows", other, "", set(nth(40, other), 32), ""},
		{"over the quota", full, "", set(nth(50, full), 0), "may take 1048576 bytes"},
		{"growing over the quota", other, "", set(nth(40, full), 1), "may take"},
		{"an update of the same size", full, "", set(nth(1, full), 32), ""},
		{"an operator", full, "operator write", set(nth(50, full), 32), ""},
		{"the quota of another token", full, "", set(nth(50, other), 0), "another token"},
		{"over the shared quota", other, "", set(nth(50, ""), 0), "may take"},
		{"an older query is edited", acl.AnonymousID, "", set(nth(40, ""), 1), ""},
		{"an older query gets large", other, "", set(nth(40, ""), 8), "may take"},
		{"anonymous", acl.AnonymousID, "", set(nth(50, acl.AnonymousID), 0), "anonymous token lacks permission 'query:write'"},
		{"anonymous with a rule", acl.AnonymousID, "query q write", named, ""},
	} {
		who := callerWith(t, shorthand(tt.rules))
		who.AccessorID = tt.accessor
		err := Authorize(tt.command, s.Snapshot(), who)
		if (err == nil) != (tt.want == "") || err != nil && (catalog.CodeOf(err) != catalog.Denied || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
	allowed := acl.Caller{AccessorID: acl.AnonymousID, Authorizer: acl.Compile(acl.Write)}
	if err := Authorize(set(nth(50, ""), 32), s.Snapshot(), allowed); err != nil {
		t.Errorf("with a default policy of allow: %v", err)
	}
}
