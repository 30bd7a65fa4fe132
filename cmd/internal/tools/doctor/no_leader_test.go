package doctor

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/contrib/testkit/testwait"
)

func TestAMissingLeaderIsReportedFirstAndOnce(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path, stale := r.URL.Path, r.URL.Query().Has("stale"); {
		case path == "/v1/status/leader":
			io.WriteString(w, `""`)
		case path == "/v1/agent/members", path == "/v1/catalog/nodes" && stale:
			io.WriteString(w, "[]")
		case path == "/v1/catalog/services" && stale:
			io.WriteString(w, "{}")
		default:
			http.Error(w, "no leader", http.StatusInternalServerError)
		}
	}))
	defer server.Close()

	agent, err := client.New(client.Config{Addr: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	self := &api.AgentSelf{Stats: map[string]map[string]string{"catalog": {"ready": "true", "index": "7", "age": "1m"}}}
	checks := slices.DeleteFunc(slices.Clone(allChecks), func(k check) bool {
		return !slices.Contains([]string{"catalog", "names", "quorum"}, k.name)
	})

	findingsCase{
		name:  "an agent without a leader",
		found: runChecks(t.Context(), &agentInfo{Target: Target{Agent: agent, Timeout: testwait.Timeout}, self: self}, checks),
		want: "FAIL there is no leader: writes fail\n" +
			"warn index 7, last current 1m0s ago: answers are stale\n" +
			"ok DNS has a name for every service and node",
	}.check(t)
}
