package doctor

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"muster/catalog/api"
)

// serverMembers builds servers from a description like "s1 empty expect=3, s2 failed".
func serverMembers(text string) (members []api.AgentMember) {
	for server := range strings.SplitSeq(text, ", ") {
		words := strings.Fields(server)
		m := api.AgentMember{Name: words[0], Status: int(api.MemberAlive), Tags: map[string]string{"role": "consul"}}

		for _, word := range words[1:] {
			tag, value, _ := strings.Cut(word, "=")
			m.Tags[tag] = cmp.Or(value, "1")
			if word == "failed" {
				m.Status = int(api.MemberFailed)
			}
		}

		members = append(members, m)
	}

	return members
}

func TestEvaluateFounding(t *testing.T) {
	const none = "FAIL there is no cluster yet: "

	for servers, want := range map[string]string{
		"s1 empty expect=3, s2 empty, s3 empty failed": none + "bootstrap_expect is 3, and this agent knows 2 servers (s1, s2)",
		"s1 empty, s2 empty":                           none + "bootstrap_expect is set on none of s1, s2",
		"s1 empty expect=5, s2 empty expect=3":         none + "the servers differ in bootstrap_expect: [3 5]",
		"s1 empty expect=2, s2 empty":                  none + "enough servers have met (s1, s2), but they have not agreed",
		"s1 empty dev":                                 none + "the -dev servers wait until all their join addresses answer",
		"s1 empty expect=2, s2 empty, s3 failed":       "FAIL there is no leader: the running servers are empty, and the data is at s3",
		"s1 expect=3, s2 empty, s3 failed":             "FAIL there is no leader: writes fail, and empty servers (s2) have no vote",
		"s1 expect=3, s2 failed, s3 failed":            "FAIL there is no leader: writes fail",
	} {
		findingsCase{servers, quorumFacts{founding: foundingFactsOf(serverMembers(servers))}.evaluate(), want}.check(t)
	}
}

func TestEvaluateDevServers(t *testing.T) {
	for servers, want := range map[string]string{
		"s1 dev, s2 dev, s3 failed": "",
		"s1, s2 dev":                "warn servers with -dev (s2) never vote beside servers with a data directory (s1)",
	} {
		findingsCase{servers, evaluateDevServers(serverMembers(servers)), want}.check(t)
	}
}

func TestRemedyForTwoClusters(t *testing.T) {
	for servers, want := range map[string]string{
		"s1 dev history=1.a, s2 dev history=2.b": "restart it with -join",
		"s1 history=1.a, s2 history=2.b":         "move the directory raft",
	} {
		if got := fmt.Sprint(evaluateLineages(serverMembers(servers))); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want the advice %q", servers, got, want)
		}
	}
}

func TestReplacedServerIsNamedByAddress(t *testing.T) {
	health := &api.AutopilotHealth{Servers: []api.AutopilotServerHealth{{Address: "10.0.0.1:8300", Voter: true}}}

	if got := fmt.Sprint(quorumFacts{health: health}.evaluateServers()); !strings.Contains(got, "not healthy: 10.0.0.1:8300") {
		t.Errorf("%s, want the address of the server that gossip has forgotten", got)
	}
}
