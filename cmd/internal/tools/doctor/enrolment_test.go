package doctor

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/consensus/enroll"
)

// atStep returns an alive member of a cluster that was open, with the tags that it has after a step of its enrolment.
func atStep(name string, step int) api.AgentMember {
	m := member(name, api.MemberAlive, "1")
	m.Tags[api.TagEncryption] = []string{"off", "accepted", "sent", "required"}[step]
	m.Tags[api.TagACL] = []string{"off", "deny+report", "deny+report", "deny"}[step]
	m.Tags[enroll.Tag] = []string{"", "1", "1", "1"}[step]
	m.Tags[enroll.StepTag] = []string{"", "1", "2", ""}[step]
	m.Tags["tls"] = []string{"", "", "1", "1"}[step]

	return m
}

func withStatus(m api.AgentMember, status api.MemberStatus) api.AgentMember {
	m.Status = int(status)
	return m
}

func TestEnrolmentInPlaceGetsOnlyItsOwnAdvice(t *testing.T) {
	for _, c := range []struct {
		name    string
		members []api.AgentMember
		missing string // the end of the only warning; empty for none
		command string // in its remedy
	}{
		{
			name:    "an open cluster",
			members: []api.AgentMember{atStep("s1", 0), atStep("c1", 0)},
		},
		{
			name:    "the first server has begun",
			members: []api.AgentMember{atStep("s1", 1), atStep("s2", 0), atStep("c1", 0)},
			missing: "step 1 of 3 is missing on c1, s2",
			command: "`muster enroll` with an invitation",
		},
		{
			name:    "all have enrolled",
			members: []api.AgentMember{atStep("s1", 1), atStep("c1", 1)},
			missing: "step 2 of 3 is missing on c1, s1",
			command: "`muster enroll -step 2`",
		},
		{
			name:    "only some use TLS",
			members: []api.AgentMember{atStep("s1", 2), atStep("c1", 1)},
			missing: "step 2 of 3 is missing on c1",
			command: "`muster enroll -step 2`",
		},
		{
			name:    "only the clients enforce ACLs",
			members: []api.AgentMember{atStep("s1", 2), atStep("c1", 3)},
			missing: "step 3 of 3 is missing on s1",
			command: "`muster enroll -step 3`",
		},
		{
			name:    "a member that has left does not count",
			members: []api.AgentMember{atStep("s1", 3), withStatus(atStep("c1", 1), api.MemberLeft)},
		},
		{
			name:    "all are secure",
			members: []api.AgentMember{atStep("s1", 3), atStep("c1", 3)},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			found := slices.Concat(evaluateMembers(c.members, nil), evaluateACLModes(c.members),
				evaluateEncryption(c.members), evaluateEnrolment(c.members))
			found = slices.DeleteFunc(found, func(f Finding) bool { return f.Level == OK })

			if c.missing == "" {
				if len(found) > 0 {
					t.Errorf("want no warning, got %v", found)
				}
				return
			}

			if len(found) != 1 || !strings.HasSuffix(found[0].Text, c.missing) || !strings.Contains(found[0].Remedy, c.command) {
				t.Errorf("want one warning that %s, with the remedy %s, got %v", c.missing, c.command, found)
			}
		})
	}
}
