package state

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// queryID returns the ID of a test's query.
func queryID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// drawPrepared draws a command about prepared queries, from a few names and sessions.
func drawPrepared(t *rapid.T) command.Command {
	q := catalog.PreparedQuery{
		ID:      queryID(rapid.IntRange(0, 4).Draw(t, "query")),
		Name:    rapid.SampledFrom([]string{"", "a", "A", "a-b", "a-b.c", "b.c", "ab"}).Draw(t, "name"),
		Session: rapid.SampledFrom(append(modelSessions, "", "")).Draw(t, "session"),
		Service: catalog.ServiceQuery{Service: "web"},
	}
	switch rapid.IntRange(0, 5).Draw(t, "of a query") {
	case 0:
		return &command.DeletePreparedQuery{ID: q.ID}
	case 1, 2:
		q.Template = &catalog.QueryTemplate{Regexp: rapid.SampledFrom([]string{"", `^(.*)\.`}).Draw(t, "regexp")}
	}
	return &command.SetPreparedQuery{Query: q, Update: rapid.Bool().Draw(t, "update")}
}

// Indexed lookups must match a scan of all queries.
func TestFindPreparedQuery(t *testing.T) {
	names := []string{"a", "A", "a-", "a-b", "a-b.c", "x.a-b.c", "c", "b.c", "ab", "abc", "b", "z", "."}
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for i := range rapid.IntRange(1, 20).Draw(t, "commands") {
			_, _ = s.Apply(uint64(i+1), drawPrepared(t)) // some fail
		}
		snap := s.Snapshot()
		all, _ := snap.PreparedQueries()
		taken := map[string]bool{}
		for _, q := range all {
			if key := catalog.Fold(q.Name); q.Name != "" || q.Template != nil {
				if taken[key] {
					t.Fatalf("two queries have the name %q", q.Name)
				}
				taken[key] = true
			}
		}
		for _, name := range names {
			if got, want := snap.findQuery(name), findByScan(all, name); got != want {
				t.Fatalf("%q is %+v, want %+v", name, got, want)
			}
			below := slices.ContainsFunc(all, func(q *catalog.PreparedQuery) bool {
				return matchesDots(q) || strings.HasSuffix(catalog.Fold(q.Name), "."+catalog.Fold(name))
			})
			if got := snap.HasPreparedQueryBelow(name); got != below {
				t.Fatalf("below %q: %t", name, got)
			}
		}
	})
}

func findByScan(all []*catalog.PreparedQuery, name string) *catalog.PreparedQuery {
	var best *catalog.PreparedQuery
	for _, q := range all {
		switch {
		case q.Template == nil && q.Name != "" && catalog.Fold(q.Name) == catalog.Fold(name):
			return q
		case q.Template != nil && strings.HasPrefix(catalog.Fold(name), catalog.Fold(q.Name)) && (best == nil || len(q.Name) > len(best.Name)):
			best = q
		}
	}
	return best
}

func TestPreparedQueryByID(t *testing.T) {
	s := New()
	apply(t, s,
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(10), Service: catalog.ServiceQuery{Service: "web"}}},
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(11), Template: &catalog.QueryTemplate{}, Service: catalog.ServiceQuery{Service: "web"}}})
	snap := s.Snapshot()
	if q, _ := snap.FindPreparedQuery(queryID(10)); q == nil || q.ID != queryID(10) {
		t.Errorf("by its id: %+v", q)
	}
	for _, id := range []string{queryID(11), queryID(12), ""} { // an ID never matches a template, not even the catch-all
		if q, _ := snap.FindPreparedQuery(id); q != nil {
			t.Errorf("%q is %+v", id, q)
		}
	}
}

func TestQueryGoesWithItsSession(t *testing.T) {
	s := New()
	apply(t, s, instance("n1", "10.0.0.1", "a", "web"),
		&command.CreateSession{Session: catalog.Session{ID: "s1", Node: "n1", Behavior: catalog.ReleaseKeys}},
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(1), Name: "q", Session: "s1", Service: catalog.ServiceQuery{Service: "web"}}})
	_, queryIndex := s.Snapshot().PreparedQueries()
	apply(t, s, &command.Deregister{Node: "n1"})
	if all, now := s.Snapshot().PreparedQueries(); len(all) != 0 || now.Index <= queryIndex.Index || !fired(queryIndex.Changed) {
		t.Errorf("%d queries are left, index %d after %d", len(all), now.Index, queryIndex.Index)
	}
	if _, err := s.Apply(99, &command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(1), Session: "s1", Service: catalog.ServiceQuery{Service: "web"}}}); catalog.CodeOf(err) != catalog.NotFound {
		t.Errorf("a session that is gone: %v", err)
	}
}

func TestBadPreparedQueries(t *testing.T) {
	good := catalog.PreparedQuery{ID: queryID(1), Name: "q", Service: catalog.ServiceQuery{Service: "web"}}
	many := slices.Repeat([]string{"x"}, 65)
	for want, change := range map[string]func(*catalog.PreparedQuery){
		`ID: "x" is not a UUID`: func(q *catalog.PreparedQuery) { q.ID = "x" },
		`Name: "00000000-0000-4000-8000-000000000009" has the form of an id`: func(q *catalog.PreparedQuery) { q.Name = queryID(9) },
		"Service.Service: is missing":                                        func(q *catalog.PreparedQuery) { q.Service.Service = "" },
		"Service.Failover.NearestN: -1 is outside 0..64":                     func(q *catalog.PreparedQuery) { q.Service.Failover.NearestN = -1 },
		"Service.Failover.Targets: excludes NearestN and Datacenters": func(q *catalog.PreparedQuery) {
			q.Service.Failover = catalog.QueryFailover{NearestN: 1, Targets: []catalog.QueryTarget{{}}}
		},
		`DNS.TTL: "soon" is not a TTL such as "10s"`:                                    func(q *catalog.PreparedQuery) { q.TTL = "soon" },
		`DNS.TTL: "-1s" is not a TTL such as "10s"`:                                     func(q *catalog.PreparedQuery) { q.TTL = "-1s" },
		"Service.Tags: has 65 parts, the limit is 64":                                   func(q *catalog.PreparedQuery) { q.Service.Tags = many },
		`"a\nb" has a control character`:                                                func(q *catalog.PreparedQuery) { q.Service.Near = "a\nb" },
		`"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"... has 513 bytes, the limit is 512`: func(q *catalog.PreparedQuery) { q.Service.Near = strings.Repeat("x", 513) },
		`"web${": a ${ is not closed`:                                                   func(q *catalog.PreparedQuery) { q.Template, q.Service.Service = &catalog.QueryTemplate{}, "web${" },
		"${name}: is not one of ${name.full}, ${name.prefix}, ${name.suffix}, ${match(N)}, ${agent.segment}": func(q *catalog.PreparedQuery) {
			q.Template, q.Service.Tags = &catalog.QueryTemplate{}, []string{"${name}"}
		},
		"${match(-1)}: is not one of ${name.full}, ${name.prefix}, ${name.suffix}, ${match(N)}, ${agent.segment}": func(q *catalog.PreparedQuery) {
			q.Template, q.Service.NodeMeta = &catalog.QueryTemplate{}, map[string]string{"k": "${match(-1)}"}
		},
		"Template.Regexp: error parsing regexp: missing closing ): `(`": func(q *catalog.PreparedQuery) { q.Template = &catalog.QueryTemplate{Regexp: "("} },
	} {
		q := good
		change(&q)
		if err := q.Validate(); err == nil || err.Error() != want {
			t.Errorf("%v\nwant %s", err, want)
		}
	}
	s := New()
	apply(t, s, &command.SetPreparedQuery{Query: good})
	for want, c := range map[string]*command.SetPreparedQuery{
		`Name: "Q" is that of query ` + queryID(1) + " already":           {Query: catalog.PreparedQuery{ID: queryID(2), Name: "Q", Service: good.Service}},
		`there is a query with id "` + queryID(1) + `" already`:           {Query: good},
		"Cannot modify non-existent prepared query: '" + queryID(3) + "'": {Query: catalog.PreparedQuery{ID: queryID(3), Service: good.Service}, Update: true},
		`invalid session "none"`:                                          {Query: catalog.PreparedQuery{ID: queryID(3), Session: "none", Service: good.Service}},
	} {
		if _, err := s.Apply(s.Applied()+1, c); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestRender(t *testing.T) {
	q := &catalog.PreparedQuery{Name: "geo-db", Template: &catalog.QueryTemplate{Regexp: `^geo-db-(.*?)-([^\-]+?)$`, RemoveEmptyTags: true}, Service: catalog.ServiceQuery{
		Service: "${match(1)}-x", Near: "${agent.segment}", Tags: []string{"${match(2)}", "!${ match( 9 ) }", "$${name.full}", "$$$"},
		IgnoreCheckIDs: []string{"${name.suffix}"}, NodeMeta: map[string]string{"${name.full}": "${name.full}"}, ServiceMeta: map[string]string{"p": "${name.prefix}"},
		Failover: catalog.QueryFailover{Datacenters: []string{"${match(2)}"}, Targets: []catalog.QueryTarget{{Datacenter: "${match(0)}", Service: "${match(1)}"}}},
	}}
	q.Compile()
	got := q.Render("geo-db-customer-primary").Service
	want := catalog.ServiceQuery{
		Service: "customer-x", Tags: []string{"primary", "${name.full}", "$$$"},
		IgnoreCheckIDs: []string{"-customer-primary"}, NodeMeta: map[string]string{"${name.full}": "geo-db-customer-primary"}, ServiceMeta: map[string]string{"p": "geo-db"},
		Failover: catalog.QueryFailover{Datacenters: []string{"primary"}, Targets: []catalog.QueryTarget{{Datacenter: "geo-db-customer-primary", Service: "customer"}}},
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if other := q.Render("geo-dbx").Service; other.Service != "-x" || len(other.Tags) != 2 || other.IgnoreCheckIDs[0] != "x" {
		t.Errorf("a name that does not match: %+v", other)
	}
	if q.Service.Tags[0] != "${match(2)}" || !maps.Equal(q.Service.NodeMeta, map[string]string{"${name.full}": "${name.full}"}) {
		t.Error("the template itself was changed")
	}
}

// Older servers drop a query's token, so no server stores it before level 2. Followers get its hash, from changes and
// from rows.
func TestQueryToken(t *testing.T) {
	for level, kept := range map[int]string{catalog.LevelACL - 1: "", catalog.LevelACL: aclSecret(1)} {
		s := New()
		apply(t, s, &command.SetLevel{Level: level, Lineage: catalog.Lineage{1}},
			&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(1), Token: aclSecret(1), TokenHash: &acl.SecretHash{1}, Service: catalog.ServiceQuery{Service: "web"}}})
		q, _ := s.Snapshot().PreparedQuery(queryID(1))
		if q.Token != kept || q.TokenHash != nil {
			t.Errorf("level %d keeps %q and the hash %v", level, q.Token, q.TokenHash)
		}
		sent := discovery(t, s.Snapshot())
		steps, _, _ := s.Changes().Since(0)
		for _, step := range steps {
			data, err := step.Encode()
			if err != nil {
				t.Fatal(err)
			}
			sent = append(sent, data...)
		}
		if bytes.Contains(sent, []byte(aclSecret(1))) || bytes.Count(sent, []byte("TokenHash")) != 2*min(len(kept), 1) {
			t.Errorf("level %d: followers receive %s", level, sent)
		}
	}
}

func TestQueryQuota(t *testing.T) {
	const random = "6ba7b810-9dad-41d1-80b4-00c04fd430c8"
	full, other := queryID(901), queryID(902) // accessor IDs
	set := func(id string, kilobytes int) *command.SetPreparedQuery {
		tags := slices.Repeat([]string{strings.Repeat("a", 496)}, 2*kilobytes)
		return &command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: id, Service: catalog.ServiceQuery{Service: "web", Tags: tags}}}
	}
	nth := func(n int, accessor string) string { return QueryID(queryID(n)[28:]+random[8:], accessor) }
	s := New()
	for n := range 33 { // the state accepts more than a quota, as in earlier releases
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
