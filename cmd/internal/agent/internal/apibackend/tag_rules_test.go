package apibackend

import (
	"testing"

	"muster/catalog"
	"muster/dns/resolve"
)

func TestWhyUntagged(t *testing.T) {
	failing, claimed := catalog.TagRule{Failing: true}, catalog.TagRule{ClaimIndex: 7}
	critical := &catalog.Check{ID: "service:db", ServiceID: "db", Status: catalog.Critical}
	hold := &catalog.Check{ID: catalog.HoldCheckID("db"), ServiceID: "db", Status: catalog.Critical, Notes: "disks (hold on tag=primary)"}
	for _, c := range []struct {
		rule       catalog.TagRule
		checks     []*catalog.Check
		passesHere bool
		want       string
	}{
		{failing, nil, false, ": the tag's check does not pass"},
		{failing, nil, true, ": the tag's check passes, but no server has confirmed that yet"},
		{claimed, []*catalog.Check{hold}, true, ": it claims it, but is in maintenance: disks (hold on tag=primary)"},
		{claimed, []*catalog.Check{critical}, true, ": it claims it, but is not healthy, or its agent cannot reach a server"},
	} {
		considered := &resolve.Considered{Instance: &catalog.Instance{ID: "db"}, Checks: c.checks}
		if got := whyUntagged(considered, c.rule, nil, c.passesHere); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
