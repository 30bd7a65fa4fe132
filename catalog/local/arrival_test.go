package local

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// Each case begins with the passing instance "a" in the catalog. Definitions without a token are refused.
func TestResultsArrived(t *testing.T) {
	withRule := withPrimary(ttl(""))
	withRule.ID, withRule.Token, withRule.Checks = "b", "", nil

	for _, c := range []struct {
		name     string
		register catalog.ServiceDefinition
		passes   string // a check that reports success
		want     bool
	}{
		{"a refused instance that passes", svc("b", ttl("new")), "new", true},
		{"a refused instance without a result", svc("b", ttl("new")), "", true},
		{"a refused instance with a tag rule", withRule, "", true},
		{"a refused check that passes, perhaps at another port than the catalog's", svc("a", ttl("c"), ttl("new")), "new", false},
		{"a refused check that may yet take its instance out", svc("a", ttl("c"), ttl("new")), "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			withACLs(t, func(b *fixture, _ func(secret, rules string)) {
				b.setLevel(t, catalog.LevelTagRules)
				must(t, b.store.Register(c.register, false))
				b.report(t, "c", catalog.Passing)
				if c.passes != "" {
					b.report(t, c.passes, catalog.Passing)
				}
				b.refuses(t, 1)

				if got, _ := b.syncer.ResultsArrived(); got != c.want {
					t.Errorf("arrived: %t, want %t", got, c.want)
				}
			})
		})
	}
}

// The node's token writes the results of a refused instance that the catalog has, so those are worth the wait.
func TestAFailureMustArriveDespiteARefusal(t *testing.T) {
	withACLs(t, func(b *fixture, grant func(secret, rules string)) {
		grant("web", "")
		b.report(t, "c", catalog.Critical)
		b.report(t, "c", catalog.Passing)
		b.refuses(t, 1)

		must(t, b.store.Report("c", health.Result{Status: catalog.Critical, Seen: time.Now()}))
		if got, _ := b.syncer.ResultsArrived(); got {
			t.Error("the failure counts as arrived before it was sent")
		}

		pause(time.Second)
		if got, _ := b.syncer.ResultsArrived(); !got {
			t.Error("the failure has not arrived")
		}
	})
}
