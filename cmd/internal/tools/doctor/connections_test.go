package doctor

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/consensus/gossip"
)

// fakeAgent answers each path with a fixed value, and records the paths.
type fakeAgent struct {
	answers map[string]any

	mu    sync.Mutex
	asked []string
}

func (a *fakeAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.asked = append(a.asked, r.URL.Path)
	_ = json.NewEncoder(w).Encode(a.answers[r.URL.Path])
}

// run runs the named checks for an agent with these figures.
func (a *fakeAgent) run(t *testing.T, info stats.Values, names ...string) []Finding {
	server := httptest.NewServer(a)
	defer server.Close()

	agent, err := client.New(client.Config{Addr: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	c := &agentInfo{Target: Target{Agent: agent, Timeout: defaultTimeout}, self: &api.AgentSelf{Stats: info}}
	c.self.Config.NodeName = "s2"
	checks := slices.DeleteFunc(slices.Clone(allChecks), func(k check) bool { return !slices.Contains(names, k.name) })
	return runChecks(t.Context(), c, checks)
}

// The agent is the server s2, and its retry_join has only s1.
func TestFailingRetryJoin(t *testing.T) {
	const (
		alive, failed, left = api.MemberAlive, api.MemberFailed, api.MemberLeft
		leads, follows      = true, false
	)
	type members = map[string]api.MemberStatus

	for _, c := range []struct {
		name   string
		others members
		leader bool
		code   stats.Code
		want   Level
	}{
		{"s1 has left, and s3 is there", members{"s1": left, "s3": alive}, follows, stats.Other, Warn},
		{"s1 is forgotten, and s3 is there", members{"s3": alive}, follows, stats.Other, Warn},
		{"all other servers have left", members{"s1": left}, leads, stats.Other, Warn},
		{"it has met nobody", members{}, follows, stats.Other, Fail},
		{"it has started a cluster of its own", members{}, leads, stats.Other, Fail},
		{"only a client has found it", members{"c1": alive}, follows, stats.Other, Fail},
		{"it cannot gossip with s3", members{"s1": left, "s3": failed}, leads, stats.Other, Fail},
		{"its name is taken", members{"s3": alive}, follows, stats.NameTaken, Fail},
		{"its gossip key is wrong", members{"s3": alive}, follows, stats.Code(gossip.OtherKey), Fail},
	} {
		list := []api.AgentMember{member("s2", alive, "")}
		for name, status := range c.others {
			list = append(list, member(name, status, ""))
		}

		info := stats.Values{}
		info.SetFlag(stats.IsLeader, c.leader)
		info.SetProblem(stats.LAN.JoinError(), errors.New("s1 does not answer"), c.code)

		agent := &fakeAgent{answers: map[string]any{"/v1/agent/members": list}}
		if got := agent.run(t, info, "connections"); len(got) != 1 || got[0].Level != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestChecksShareTheirQuestions(t *testing.T) {
	agent := &fakeAgent{answers: map[string]any{"/v1/status/leader": "s1:8300"}}
	agent.run(t, nil, "quorum", "clock", "members", "histories", "versions")

	slices.Sort(agent.asked)
	want := []string{"/v1/agent/members", "/v1/operator/autopilot/health", "/v1/status/leader"}
	if !slices.Equal(agent.asked, want) {
		t.Errorf("doctor has asked for %v, want %v", agent.asked, want)
	}
}

func TestATakenNodeIDGetsItsCure(t *testing.T) {
	taken := stats.Problem{Text: "name or id is taken", Code: stats.NameTaken}

	for isServer, want := range map[bool]string{false: "delete node-id", true: "move node-id and raft"} {
		got := connectionFacts{join: taken, server: isServer}.evaluate()
		if len(got) != 1 || got[0].Level != Fail || !strings.Contains(got[0].Remedy, want) {
			t.Errorf("server %t: got %v, want the advice to %s", isServer, got, want)
		}
	}
}

func TestDeletedRaftFilesCallForASnapshot(t *testing.T) {
	info := stats.Values{}
	if got := new(fakeAgent).run(t, info, "raft"); len(got) > 0 {
		t.Errorf("with all files: %v", got)
	}

	info.SetText(stats.MissingFile, "/data/raft/wal/wal-meta.db")
	got := new(fakeAgent).run(t, info, "raft")
	if len(got) != 1 || got[0].Level != Fail || !strings.Contains(got[0].Remedy, "muster snapshot save") {
		t.Errorf("with a missing file: %v", got)
	}
}
