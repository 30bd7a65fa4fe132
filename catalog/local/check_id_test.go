package local

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
)

func TestACheckWithALineFeedInItsNameReachesTheCatalog(t *testing.T) {
	inBubble(t, nil, func(b *fixture) {
		must(t, b.store.Register(svc("a"), false))
		must(t, b.store.RegisterCheck(catalog.CheckDefinition{Name: "up\n", ServiceID: "a", TTL: time.Hour, Status: catalog.Passing}))
		must(t, b.store.RegisterCheck(catalog.CheckDefinition{Name: "up", TTL: time.Hour, Status: catalog.Warning}))
		pause(soon)

		b.want(t, `up\n`, catalog.Passing)
		b.want(t, "up", catalog.Warning)
	})
}

func TestASavedCheckWithALineFeedGetsAValidID(t *testing.T) {
	dir := t.TempDir()
	must(t, open(t, dir).Register(svc("a"), false))

	saved := record{Check: &catalog.CheckDefinition{ID: "up\n", Name: "up\n", ServiceID: "a", TTL: time.Hour}}
	must(t, os.WriteFile(fileOf(filepath.Join(dir, "checks"), "up\n"), encoded(saved), 0o600))

	for start := range 2 {
		if checks := open(t, dir).Checks(); len(checks) != 1 || checks[0].ID != `up\n` || checks[0].Name != "up\n" {
			t.Fatalf("start %d has the checks %+v, want one with an escaped id and its old name", start+1, checks)
		}
	}

	must(t, open(t, dir).DeregisterCheck(`up\n`))
	if checks := open(t, dir).Checks(); len(checks) != 0 {
		t.Errorf("the deregistered check has come back: %+v", checks[0])
	}
}

// The catalog refuses a command as a whole. So one odd text that the agent accepts could keep other rows out too.
func TestTheCatalogAcceptsWhatTheAgentAccepts(t *testing.T) {
	text := rapid.SampledFrom([]string{
		"", "", "", "a", "b", "a\n", "\x00", "\t", "\x7f", "\u0085", "\xff", " ", "a/b", "<&>", "consul",
		catalog.SerfHealth, catalog.NodeMaintenance, catalog.ServiceMaintenancePrefix + "a", "_hold:a",
	})

	rapid.Check(t, func(rt *rapid.T) {
		var services []catalog.ServiceDefinition
		var checks []catalog.CheckDefinition
		for range 20 {
			check := catalog.CheckDefinition{
				ID: text.Draw(rt, "id"), Name: text.Draw(rt, "name"), Notes: text.Draw(rt, "notes"), ServiceID: text.Draw(rt, "owner"), TTL: time.Hour,
			}
			checks = append(checks, check)
			services = append(services, catalog.ServiceDefinition{
				ID: text.Draw(rt, "id"), Name: text.Draw(rt, "name"), Tags: []string{text.Draw(rt, "tag")},
				Meta: map[string]string{text.Draw(rt, "key"): text.Draw(rt, "value")}, Check: &check,
			})
		}

		var missing []string
		inBubble(t, nil, func(b *fixture) {
			for i := range services { // a refusal is the right answer to much of this
				_ = b.store.Register(services[i], false)
				_ = b.store.RegisterCheck(checks[i])
			}
			pause(soon)

			for _, i := range b.store.Instances() {
				if b.state.Snapshot().Instance("n1", i.ID) == nil {
					missing = append(missing, i.ID)
				}
			}
			for _, c := range b.store.Checks() {
				if b.status(c.ID) == "" {
					missing = append(missing, c.ID)
				}
			}
		})

		if len(missing) > 0 {
			rt.Errorf("the agent has accepted %q, which the catalog lacks", missing)
		}
	})
}
