package apibackend

import (
	"testing"

	"muster/catalog"
	"muster/catalog/tags"
	"muster/dns/resolve"
)

// standingOf returns the standing of an instance with a rule. holder may be nil.
func standingOf(c *resolve.Considered, rule catalog.TagRule, holder *catalog.Instance) tags.Standing {
	s := tags.Standing{Claimant: tags.NewClaimant(c.Instance, rule.Tag, c.Checks)}
	s.Rule = rule
	if holder != nil {
		s.Holder = tags.NewClaimant(holder, rule.Tag, nil)
	}
	return s
}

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
		if got := whyUntagged(considered, standingOf(considered, c.rule, nil), c.passesHere); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

func TestWhyTellsADeadPrimaryFromAReplica(t *testing.T) {
	for status, want := range map[catalog.Status]string{
		catalog.Passing:  ": the tag's check does not pass",
		catalog.Critical: ": the tag's check does not pass, and the instance is not healthy",
	} {
		considered := &resolve.Considered{Instance: &catalog.Instance{ID: "db"}, Status: status}
		if got := whyUntagged(considered, standingOf(considered, catalog.TagRule{Failing: true}, nil), false); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestWhyARivalWaits(t *testing.T) {
	rival := &resolve.Considered{Instance: &catalog.Instance{ID: "db", Node: "b"}}
	rule := catalog.TagRule{Tag: "primary", Exclusive: true, ClaimIndex: 7}
	rival.Instance.TagRules = []catalog.TagRule{rule}

	for want, holder := range map[string]*catalog.Instance{
		": it claims it, but db on a has it":                        {ID: "db", Node: "a", Tags: []string{"primary"}},
		": it claims it, and waits whether db on a claims it again": {ID: "db", Node: "a"},
	} {
		if got := whyUntagged(rival, standingOf(rival, rule, holder), true); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestEachDatacenterHasItsHolder(t *testing.T) {
	claimant := func(node, datacenter string, verdict resolve.Verdict, tags ...string) *resolve.Considered {
		i := &catalog.Instance{Node: node, ID: "db", Name: "db", Tags: tags, TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true, ClaimIndex: 7}}}
		return &resolve.Considered{Instance: i, Datacenter: datacenter, Verdict: verdict}
	}
	rival := claimant("c", "dc2", resolve.LacksTag)
	s := &resolve.Step{Considered: []*resolve.Considered{
		claimant("a", "dc1", resolve.Answered, "primary"), claimant("b", "dc2", resolve.Answered, "primary"), rival,
	}}
	want := `the exclusive tag "primary" has one holder in each datacenter: db on a in dc1, db on b in dc2`
	if got := holdersByDatacenter(s, []string{"primary", "primary"}); len(got) != 1 || got[0] != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := consideredStandings(s.Considered)[claimOf(rival.Instance, "dc2", "primary")].Holder.Instance; got.Node != "b" {
		t.Errorf("the rival in dc2 waits for %s", got.Node)
	}
	s.Considered = s.Considered[1:]
	if got := holdersByDatacenter(s, []string{"primary"}); got != nil {
		t.Errorf("one holder: %q", got)
	}
}
