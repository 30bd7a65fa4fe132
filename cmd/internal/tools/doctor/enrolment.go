package doctor

import (
	"slices"

	"muster/catalog/api"
	"muster/consensus/enroll"
)

// The steps of an enrolment in place, as the manual counts them.
const (
	notEnrolled = iota
	stepAccepts
	stepSends
	stepSecured
)

// stepRemedies says how a host takes each step.
var stepRemedies = map[int]string{
	stepAccepts: "run `muster enroll` with an invitation on each of these hosts, the servers first and one at a time",
	stepSends:   "run `muster enroll -step 2` on each of these hosts, the servers one at a time",
	stepSecured: "give your programs their tokens. Then run `muster enroll -step 3` on each of these hosts, " +
		"the clients first and the servers one at a time",
}

// enrollsInPlace reports whether a running cluster is between the first and the last step of its enrolment.
//
// Its agents then differ in their gossip keys, in TLS and in their ACL modes, and are meant to. The checks for those
// differences must stay silent, because their remedies are for a cluster that is configured by hand. An operator who
// set encrypt_verify_outgoing in a file, for example, would override the file that `muster enroll -step` rewrites.
func enrollsInPlace(members []api.AgentMember) bool {
	return slices.ContainsFunc(members, func(m api.AgentMember) bool {
		return !hasLeft(m) && m.Tags[enroll.StepTag] != ""
	})
}

// evaluateEnrolment names the next step of an enrolment in place, and the hosts that must take it. It reports nothing
// for other clusters. Failed members count, because `muster enroll -step` waits for them too.
func evaluateEnrolment(members []api.AgentMember) []Finding {
	if !enrollsInPlace(members) {
		return nil
	}

	byStep := map[int][]string{}
	lowest := stepSends
	for _, m := range members {
		if hasLeft(m) {
			continue
		}
		step := enrolmentStep(m)
		byStep[step] = append(byStep[step], m.Name)
		lowest = min(lowest, step)
	}

	next := lowest + 1
	behind := slices.Sorted(slices.Values(byStep[lowest]))

	return warn(stepRemedies[next], "the cluster is not secure until its enrolment is complete: step %d of 3 is missing on %s",
		next, shortList(behind))
}

// enrolmentStep returns the last step that a member has taken.
func enrolmentStep(m api.AgentMember) int {
	switch {
	case m.Tags[enroll.Tag] == "":
		return notEnrolled
	case m.Tags["tls"] == "":
		return stepAccepts
	case m.Tags[enroll.StepTag] != "":
		return stepSends
	}

	return stepSecured
}

func hasLeft(m api.AgentMember) bool { return api.MemberStatus(m.Status) == api.MemberLeft }
