package doctor

import (
	"errors"
	"slices"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/stats"
)

// withoutFeed returns the figures of a client whose feed has failed for some time.
func withoutFeed(code stats.Code, age time.Duration) stats.Values {
	info := stats.Values{}
	info.AddGroup(stats.ACLGroup, nil)
	info.SetText(stats.LeaderAddr, "10.0.0.1:8300")
	info.SetFlag(stats.CatalogReady, true)
	info.SetDuration(stats.CatalogAge, age)
	info.SetProblem(stats.FeedError, errors.New("no feed\ntimeout"), code)
	return info
}

func TestEvaluateServerPath(t *testing.T) {
	restarted := withoutFeed(stats.Unreachable, 0)
	restarted.SetFlag(stats.FromDisk, true)

	for _, v := range []findingsCase{
		{"a token without node:write", evaluateServerPath(withoutFeed(stats.TokenRefused, time.Minute)),
			"FAIL the servers refuse the agent's token, so it gets no catalog updates and answers are 1m0s old (no feed: timeout)"},
		{"servers that are too old", evaluateServerPath(withoutFeed(stats.OldServer, time.Minute)),
			"FAIL the servers are too old for the agent, so it gets no catalog updates and answers are 1m0s old (no feed: timeout)"},
		{"no agent", evaluateServerPath(nil), ""},
		{"a change of servers", evaluateServerPath(withoutFeed(stats.Unreachable, time.Second)), ""},
		{"servers that answer", evaluateServerPath(withoutFeed(stats.Other, time.Minute)), ""},
		{"a closed port", evaluateServerPath(restarted),
			"FAIL TCP from the agent does not reach the servers, so writes fail and answers come from the copy on disk (no feed: timeout)"},
		{"lost large packets", evaluateServerPath(withoutFeed(stats.HandshakeHangs, time.Minute)),
			"FAIL TCP connects to the servers, but TLS hangs, so writes fail and answers are 1m0s old (no feed: timeout)"},
	} {
		v.check(t)
	}
}

func TestClientWithoutServersHasOneFinding(t *testing.T) {
	self := api.AgentMember{Name: "s2", Status: int(api.MemberAlive), Tags: map[string]string{"no-server": "1"}}
	agent := &fakeAgent{answers: map[string]any{"/v1/agent/members": []api.AgentMember{self}}}

	found := agent.run(t, withoutFeed(stats.Unreachable, time.Minute),
		"catalog", "connections", "holds", "sources", "names", "quorum", "members", "keyring", "replication", "dnssec")

	found = slices.DeleteFunc(found, func(f Finding) bool { return f.Level == OK || f.Level == Skip })
	if len(found) != 1 || found[0].Check != "connections" {
		t.Errorf("want only the finding of connections, got:\n%s", formatFindings(found))
	}

	slices.Sort(agent.asked)
	if want := []string{"/v1/agent/members", "/v1/agent/sources"}; !slices.Equal(agent.asked, want) {
		t.Errorf("doctor asks for %v, but without servers the agent knows only %v", agent.asked, want)
	}
}
