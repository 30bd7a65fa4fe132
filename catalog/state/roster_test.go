package state

import (
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// A holder that loses a tag gets new versions of its checks, and the newer index makes its failure look newer than the
// promotion. So the second tag waits for the grace. That is a rule of the released levels, which a roster must repeat.
func TestALaterRoleSeesWhatAnEarlierGrantWrote(t *testing.T) {
	withBothRoles := func(k int, rule catalog.TagRule) command.Command {
		r := onOwnNode(k)
		for _, tag := range []string{"a", "b"} {
			rule.Tag = tag
			r.Instance.TagRules = append(r.Instance.TagRules, rule)
		}
		return r
	}

	s := newAtLevel(t, 10)
	apply(t, s,
		withBothRoles(0, catalog.TagRule{Exclusive: true}),
		withBothRoles(1, catalog.TagRule{Exclusive: true, Failing: true}),
		setStatusOf("n0", "c0", catalog.Critical),
		withBothRoles(1, catalog.TagRule{Exclusive: true, Promoted: true}))

	if got := s.Snapshot().Instance("n1", "i1").Tags; !slices.Equal(got, []string{"a"}) {
		t.Errorf("the promoted rival has the tags %v, but in 0.8.0 it gets only the first at once", got)
	}
}
