package apibackend

import (
	"testing"

	"muster/catalog"
	"muster/dns/resolve"
)

// An instance that has lost an excluded tag is shown without that tag, so it would seem to match the query.
func TestLostTagIsExplained(t *testing.T) {
	const unwanted = "does not have the tags and meta that the query requires"
	for check, want := range map[string]string{
		"service:web":                        unwanted,
		catalog.LostTagCheckID("web", "old"): unwanted + "; if the query excludes the lost tag, the instance stays out until the catalog has the change",
	} {
		c := &resolve.Considered{Verdict: resolve.Unwanted}
		c.Checks = []*catalog.Check{{ID: check}}
		if got := describeVerdict(c); got != want {
			t.Errorf("with the check %s: %q, want %q", check, got, want)
		}
	}
}
