package consulimport

import (
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/cmd/internal/migration/consuldata"
)

// Consul has the node Web1 with the service db, and another policy for the service api.
func TestPoliciesThatLetterCaseChanges(t *testing.T) {
	for rules, want := range map[string]string{
		`service "db" { policy = "write" } node "Web1" { policy = "write" }`:     "",
		`service_prefix "" { policy = "read" } service "DB" { policy = "read" }`: "",
		`key_prefix "A" { policy = "deny" } key "a" { policy = "write" }`:        "",
		`service "Unused" { policy = "write" }`:                                  "",
		`service "DB" { policy = "write" }`:                                      `service "DB" = write now decides for "db"`,
		`service_prefix "" { policy = "read" } service "Db" { policy = "deny" }`: `service "Db" = deny now decides for "db"`,
		`session_prefix "web" { policy = "write" }`:                              `session_prefix "web" = write now decides for "Web1"`,
		`service_prefix "AP" { policy = "deny" }`:                                `service_prefix "AP" = deny now decides for "api"`,
	} {
		var p Plan
		p.noteCase(&consuldata.Snapshot{
			Nodes:    []*consuldata.Node{{Node: "Web1", Services: []consuldata.Service{{Service: "db"}}}},
			Policies: []acl.Policy{{Name: "tried", Rules: rules}, {Name: "other", Rules: `service "api" { policy = "read" }`}},
		})
		if _, got, _ := strings.Cut(strings.Join(p.Notes, "\n"), "in muster: "); got != want {
			t.Errorf("%s: %q, want %q", rules, p.Notes, want)
		}
	}
}
