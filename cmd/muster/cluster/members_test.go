package cluster

import (
	"encoding/base64"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestMembers(t *testing.T) {
	members := `200 [
		{"Name":"zed","Addr":"10.0.0.9","Port":8301,"Status":4,"Tags":{"role":"node","dc":"dc1","build":"0.1.0:abc","vsn":"2"}},
		{"Name":"alpha","Addr":"fd00::1","Port":8301,"Status":1,"Tags":{"role":"consul","dc":"dc1","build":"0.1.0","vsn":"2"}}]`
	both := map[string]string{"GET /v1/agent/members": members, "GET /v1/agent/members?wan=1": members, "GET /v1/agent/self": `200 {"Datacenters": {
		"us": {"Servers": 1, "CopyIndex": 7, "CopyAge": "1m5s", "LostSince": "2026-12-23T16:00:00Z"}, "ap": {"Servers": 1, "Alive": 1, "CopyAge": "2ms"},
		"eu": {"LostSince": "2026-12-23T15:00:00Z"}}}`}
	const abroad = "GET /v1/agent/members?wan=1\nGET /v1/agent/self"
	for _, e := range []consoletest.Example{
		{Args: "members", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
Node   Address         Status  Type    Build  Protocol  DC
alpha  [fd00::1]:8301  alive   server  0.1.0  2         dc1
zed    10.0.0.9:8301   failed  client  0.1.0  2         dc1
`},
		{Args: "members --status=fail.*|left -wan", Responses: both, Requests: abroad, Stdout: `
Node  Address        Status  Type    Build  Protocol  DC
zed   10.0.0.9:8301  failed  client  0.1.0  2         dc1

Out of reach: eu since 2026-12-23T15:00:00Z (there is no copy of its catalog); us since 2026-12-23T16:00:00Z (the copy of its catalog is 1m5s old). ` + "`muster doctor`" + ` says what to do.
`},
		{Args: "members -detailed -status alive", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
Node   Address         Status  Tags
alpha  [fd00::1]:8301  alive   build=0.1.0,dc=dc1,role=consul,vsn=2
`},
		{Args: "members -status left", Responses: both, Requests: "GET /v1/agent/members", Code: 1, Stderr: `no member matches -status "left"`},
		{Args: "members -status=alive -format=json", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
[
    {
        "Name": "alpha",
        "Addr": "fd00::1",
        "Port": 8301,
        "Tags": {
            "build": "0.1.0",
            "dc": "dc1",
            "role": "consul",
            "vsn": "2"
        },
        "Status": 1,
        "ProtocolMin": 0,
        "ProtocolMax": 0,
        "ProtocolCur": 0,
        "DelegateMin": 0,
        "DelegateMax": 0,
        "DelegateCur": 0
    }
]
`},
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
    term           = 2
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

func TestReloadAndLeave(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload": "200 +2 services, ~1 check"}, Requests: "PUT /v1/agent/reload",
			Stdout: "Configuration reloaded: +2 services, ~1 check\n"},
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload": "200 "}, Requests: "PUT /v1/agent/reload", Stdout: "Configuration reloaded\n"},
		{Args: "reload", Responses: map[string]string{"PUT /v1/agent/reload": "503 web.json:3:5: unknown key"}, Requests: "PUT /v1/agent/reload",
			Code: 1, Stderr: "web.json:3:5: unknown key"},
		{Args: "leave", Responses: map[string]string{"PUT /v1/agent/leave": "200 "}, Requests: "PUT /v1/agent/leave", Stdout: "Graceful leave complete\n"},
	} {
		e.Check(t, program)
	}
}

func TestKeygen(t *testing.T) {
	seen := map[string]bool{}
	for range 3 {
		stdout, _, code := consoletest.Run(t, program, "", nil, "keygen")
		key, err := base64.StdEncoding.DecodeString(strings.TrimSuffix(stdout, "\n"))
		if code != 0 || err != nil || len(key) != 32 || seen[stdout] {
			t.Errorf("exit code %d, %q: %v", code, stdout, err)
		}
		seen[stdout] = true
	}
}
