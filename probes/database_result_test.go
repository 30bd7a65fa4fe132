package probes

import (
	"context"
	"errors"
	"testing"
	"time"

	"muster/catalog"
	"muster/probes/database"
)

func TestResultOfADatabaseThatAnswers(t *testing.T) {
	const health = "db"
	tag := catalog.TagCheckID("db", "primary")
	misconf := &database.Error{Failure: database.CannotSave, Err: errors.New("MISCONF")}

	for _, c := range []struct {
		name       string
		id, wanted string // of the check
		role       string // of the database
		err        error
		status     catalog.Status
		output     string
	}{
		{"a role that could become outdated is not shown", health, "", "replica", nil, catalog.Passing, "answers"},
		{"nor is the other one", health, "", "primary", nil, catalog.Passing, "answers"},
		{"a role that decides the status is shown", health, "primary", "primary", nil, catalog.Passing, "primary"},

		{"a database that cannot save gets a warning", health, "", "primary", misconf, catalog.Warning, "MISCONF"},
		{"also if the health check has a role", health, "primary", "primary", misconf, catalog.Warning, "MISCONF"},
		{"it keeps its tag", tag, "primary", "primary", misconf, catalog.Passing, "primary"},
		{"also if the tag's check has no role", tag, "", "primary", misconf, catalog.Passing, "answers"},
		{"it still denies the other role", tag, "primary", "replica", misconf, catalog.Critical, "is a replica, not a primary"},

		{"a replica replicates", tag, "replicating", "replicating", nil, catalog.Passing, "replicating"},
		{"it has stopped", tag, "replicating", "replica", nil, catalog.Critical, "takes no writes, but does not replicate"},
		{"it was promoted", tag, "replicating", "primary", nil, catalog.Critical, "is a primary, not a replica"},
	} {
		trip := func(context.Context, *catalog.CheckDefinition, database.Login) (string, error) { return c.role, c.err }
		def := redisCheck(c.id, c.wanted, time.Second)

		got := databaseProbe("Redis", trip)(t.Context(), &def)
		if got.Status != c.status || got.Output != "Redis 10.0.0.1:6379: "+c.output || got.reply() != c.status {
			t.Errorf("%s: got %+v, want %s with %q", c.name, got, c.status, c.output)
		}
	}
}

func TestWhatAProbeAsksBesidesTheRole(t *testing.T) {
	tag := catalog.TagCheckID("db", "role")

	for _, c := range []struct {
		name     string
		id, role string
		want     database.Login
	}{
		{"a health check takes a restore for a replica", "db", "replica", database.Login{}},
		{"so does a tag without a role", tag, "", database.Login{}},
		{"the primary's tag does not", tag, "primary", database.Login{RefuseRestore: true}},
		{"nor does the readers' tag", tag, "replica", database.Login{RefuseRestore: true}},
		{"only one role needs a grant", tag, "replicating", database.Login{RefuseRestore: true, AskReplication: true}},
	} {
		var got database.Login
		trip := func(_ context.Context, _ *catalog.CheckDefinition, l database.Login) (string, error) {
			got = l
			return catalog.RoleReplica, nil
		}
		def := redisCheck(c.id, c.role, time.Second)

		databaseProbe("Redis", trip)(t.Context(), &def)
		if got != c.want {
			t.Errorf("%s: the probe asks %+v, want %+v", c.name, got, c.want)
		}
	}
}
