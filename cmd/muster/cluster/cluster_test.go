package cluster

import (
	"strings"
	"testing"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

var program = console.Program{Commands: Commands}

func TestEvent(t *testing.T) {
	const fired = `200 {"ID":"b54fe110-7af5-4afc-91fb-afc8ba432b1c","Name":"deploy"}`
	output := "Event ID: b54fe110-7af5-4afc-91fb-afc8ba432b1c\n"
	for _, e := range []consoletest.Example{
		{Args: "event -name deploy", Responses: map[string]string{"PUT /v1/event/fire/deploy": fired}, Requests: "PUT /v1/event/fire/deploy", Stdout: output},
		{Args: "event -name=deploy -node ^n -service web -tag v1 1.2.3", Responses: map[string]string{"PUT /v1/event/fire/deploy?node=%5En&service=web&tag=v1": fired},
			Requests: "PUT /v1/event/fire/deploy?node=%5En&service=web&tag=v1 <- 1.2.3", Stdout: output},
		{Args: "event 1.2.3 -name deploy -datacenter dc2", Responses: map[string]string{"PUT /v1/event/fire/deploy?dc=dc2": "500 No path to datacenter"},
			Requests: "PUT /v1/event/fire/deploy?dc=dc2 <- 1.2.3", Code: 1, Stderr: "No path to datacenter"},
		{Args: "event", Code: 2, Stderr: "-name is missing"},
		{Args: "event -name x -tag y", Code: 2, Stderr: "-tag needs -service"},
		{Args: "event -name x a b", Code: 2, Stderr: `unexpected argument "b" after PAYLOAD`},
	} {
		e.Check(t, program)
	}
}

func TestInfo(t *testing.T) {
	self := map[string]string{"GET /v1/agent/self": `200 {"Config":{"Datacenter":"dc1"},"Stats":{"raft":{"term":"2","last_log_index":"17"},"agent":{"checks":"3"}}}`}
	for _, e := range []consoletest.Example{
		{Args: "info", Responses: self, Requests: "GET /v1/agent/self", Stdout: `
agent:
    checks = 3
raft:
    last_log_index = 17
    term = 2
`},
		{Args: "info -format json", Responses: self, Requests: "GET /v1/agent/self", Stdout: `
{
    "agent": {
        "checks": "3"
    },
    "raft": {
        "last_log_index": "17",
        "term": "2"
    }
}
`},
	} {
		e.Check(t, program)
	}
}

func TestInfoTellsClientsFromFollowers(t *testing.T) {
	for _, tc := range []struct {
		name, server string
		hasLeader    bool
	}{
		{"consul", "true", true},
		{"consul", "false", false},
		{"muster", "false", true},
	} {
		self := `200 {"Stats": {"consul": {"leader": "false", "server": "` + tc.server + `"}}}`
		agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/self": self})

		var out strings.Builder
		args := []string{tc.name, "info", "-http-addr", agent.Addr}
		code := program.Run(t.Context(), args, nil, &out, &out, func(string) string { return "" })
		if code != 0 || strings.Contains(out.String(), "leader = false") != tc.hasLeader {
			t.Errorf("%s info printed %q, want a line for leader: %t", tc.name, &out, tc.hasLeader)
		}
	}
}

func TestReloadAndLeave(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload?lines=true": "400 a.json: wrong\nb.json: wrong"},
			Requests: "PUT /v1/agent/reload?lines=true", Stderr: "a.json: wrong\nb.json: wrong\n", Code: 1},
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload?lines=true": "200 +2 services, ~1 check"}, Requests: "PUT /v1/agent/reload?lines=true",
			Stdout: "Configuration reloaded: +2 services, ~1 check\n"},
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload?lines=true": "200 "}, Requests: "PUT /v1/agent/reload?lines=true", Stdout: "Configuration reloaded\n"},
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload?lines=true": "503 web.json:3:5: unknown key"}, Requests: "PUT /v1/agent/reload?lines=true",
			Code: 1, Stderr: "web.json:3:5: unknown key"},
		{Args: "leave", Responses: map[string]string{"GET /v1/agent/self": "403 denied", "PUT /v1/agent/leave": "200 "},
			Requests: "GET /v1/agent/self\nPUT /v1/agent/leave", Stdout: "Graceful leave complete\n"},
		{Args: "leave", Responses: map[string]string{
			"GET /v1/agent/self":                `200 {"Config":{"Server":true,"NodeID":"e"}}`,
			"GET /v1/operator/autopilot/health": `200 {"Size":5,"Servers":[{"ID":"a"},{"ID":"b"},{"ID":"c"},{"ID":"d"},{"ID":"e"}]}`,
			"PUT /v1/agent/leave":               "200 ",
		}, Requests: "GET /v1/agent/self\nGET /v1/operator/autopilot/health\nPUT /v1/agent/leave",
			Stdout: "Graceful leave complete\n", Stderr: "the cluster has 4 servers, and its size is 5"},
	} {
		e.Check(t, program)
	}
}
