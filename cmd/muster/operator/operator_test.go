package operator

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

var program = consoletest.Program(Command)

func TestOperatorRaft(t *testing.T) {
	const path = "GET /v1/operator/raft/configuration"
	servers := `200 {"Servers":[
		{"ID":"id-1","Node":"alice","Address":"127.0.0.1:8300","ProtocolVersion":"3","Voter":true,"LastIndex":1166},
		{"ID":"id-2","Node":"bob","Address":"127.0.0.2:8300","Leader":true,"ProtocolVersion":"3","Voter":true,"LastIndex":1167},
		{"ID":"id-3","Node":"(unknown)","Address":"127.0.0.3:8300","ProtocolVersion":"3","LastIndex":1159},
		{"ID":"id-4","Node":"dave","Address":"127.0.0.4:8300","ProtocolVersion":"3","Voter":true},
		{"ID":"id-5","Node":"erin","Address":"127.0.0.5:8300","ProtocolVersion":"3","Voter":true,"Dead":true,"LastIndex":1167}],"Index":7}`
	for _, e := range []consoletest.Example{
		{Args: "operator raft list-peers", Responses: map[string]string{path: servers}, Requests: path, Stdout: `
Node       ID    Address         State     Voter  RaftProtocol  Commit Index  Trails Leader By
alice      id-1  127.0.0.1:8300  follower  true   3             1166          1 commit
bob        id-2  127.0.0.2:8300  leader    true   3             1167          -
(unknown)  id-3  127.0.0.3:8300  follower  false  3             1159          8 commits
dave       id-4  127.0.0.4:8300  follower  true   3             -             -
erin       id-5  127.0.0.5:8300  dead      true   3             1167          -
`},
		{Args: "operator raft list-peers -stale -datacenter dc2 -format=json", Responses: map[string]string{path + "?dc=dc2&stale=": `200 {"Servers":[],"Index":7}`},
			Requests: path + "?dc=dc2&stale=", Stdout: "{\n    \"Servers\": [],\n    \"Index\": 7\n}\n"},
		{Args: "operator raft remove-peer -id id-3", Responses: map[string]string{"DELETE /v1/operator/raft/peer?id=id-3": "200 "},
			Requests: "DELETE /v1/operator/raft/peer?id=id-3", Stdout: "Removed peer with id \"id-3\"\n"},
		{Args: "operator raft remove-peer -address=[::1]:8300 -datacenter dc2", Responses: map[string]string{"DELETE /v1/operator/raft/peer?address=%5B%3A%3A1%5D%3A8300&dc=dc2": "200 "},
			Requests: "DELETE /v1/operator/raft/peer?address=%5B%3A%3A1%5D%3A8300&dc=dc2", Stdout: "Removed peer with address \"[::1]:8300\"\n"},
		{Args: "operator raft remove-peer", Code: 2, Stderr: "-id or -address is missing"},
		{Args: "operator raft remove-peer -id a -address b", Code: 2, Stderr: "-id and -address cannot be combined"},
		{Args: "operator raft remove-peer id-3", Code: 2, Stderr: `unexpected argument "id-3"`},
		{Args: "operator raft transfer-leader", Responses: map[string]string{"POST /v1/operator/raft/transfer-leader": `200 {"Success":true}`},
			Requests: "POST /v1/operator/raft/transfer-leader", Stdout: "Success\n"},
		{Args: "operator raft transfer-leader -id id-1", Responses: map[string]string{"POST /v1/operator/raft/transfer-leader?id=id-1": `200 {"Success":false}`},
			Requests: "POST /v1/operator/raft/transfer-leader?id=id-1", Code: 1, Stderr: "did not hand over"},
		{Args: "operator raft", Code: 2, Stderr: "a command is missing"},
		{Args: "operator raft list-pers", Code: 2, Stderr: `there is no command "list-pers" (did you mean "list-peers"?)`},
	} {
		e.Check(t, program)
	}
}

func TestOperatorAutopilotConfig(t *testing.T) {
	const path = "/v1/operator/autopilot/configuration"
	config := `200 {"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":250,"MinQuorum":0,"ServerStabilizationTime":"10s","ModifyIndex":4}`
	for _, e := range []consoletest.Example{
		{Args: "operator autopilot get-config", Responses: map[string]string{"GET " + path: config}, Requests: "GET " + path, Stdout: `
CleanupDeadServers = true
LastContactThreshold = 200ms
MaxTrailingLogs = 250
MinQuorum = 0
ServerStabilizationTime = 10s
RedundancyZoneTag = ""
DisableUpgradeMigration = false
UpgradeVersionTag = ""
`},
		{Args: "operator autopilot set-config -cleanup-dead-servers=false -min-quorum=3 -last-contact-threshold 1500ms",
			Responses: map[string]string{"GET " + path: config, "PUT " + path + "?cas=4": "200 true"}, Stdout: "Configuration updated!\n",
			Requests: "GET " + path + "\nPUT " + path + `?cas=4 <- {"CleanupDeadServers":false,"LastContactThreshold":"1.5s","MaxTrailingLogs":250,"MinQuorum":3,` +
				`"ServerStabilizationTime":"10s","RedundancyZoneTag":"","DisableUpgradeMigration":false,"UpgradeVersionTag":"","CreateIndex":0,"ModifyIndex":4}`},
		{Args: "operator autopilot set-config -max-trailing-logs 9 -server-stabilization-time 5s -datacenter dc2",
			Responses: map[string]string{"GET " + path + "?dc=dc2": config, "PUT " + path + "?cas=4&dc=dc2": "200 false"}, Code: 1, Stderr: "at the same moment",
			Requests: "GET " + path + "?dc=dc2\nPUT " + path + `?cas=4&dc=dc2 <- {"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":9,"MinQuorum":0,` +
				`"ServerStabilizationTime":"5s","RedundancyZoneTag":"","DisableUpgradeMigration":false,"UpgradeVersionTag":"","CreateIndex":0,"ModifyIndex":4}`},
		{Args: "operator autopilot set-config", Code: 2, Stderr: "no setting is given"},
		{Args: "operator autopilot set-config -min-quorum many", Code: 2, Stderr: "min-quorum"},
	} {
		e.Check(t, program)
	}
}

func TestOperatorAutopilotHealth(t *testing.T) {
	const health, state = "GET /v1/operator/autopilot/health", "GET /v1/operator/autopilot/state"
	const servers = `"Servers":[
		{"ID":"id-1","Name":"n1","Address":"10.0.0.1:8300","SerfStatus":"alive","Leader":true,"LastContact":"0s","Healthy":true,"Voter":true,"StableSince":"2026-11-01T12:00:00Z"},
		{"ID":"id-2","Name":"n2","Address":"10.0.0.2:8300","SerfStatus":"failed","LastContact":"-1ns","StableSince":"2026-11-01T12:00:01Z"},
		{"ID":"id-3","Name":"n3","Address":"10.0.0.3:8300","SerfStatus":"alive","LastContact":"9ms","Healthy":true,"StableSince":"2026-11-01T12:00:02Z"}]`
	for _, e := range []consoletest.Example{
		{Args: "operator autopilot health", Responses: map[string]string{health: `429 {"Healthy":false,"FailureTolerance":1,` + servers + `}`}, Requests: health, Code: 1, Stdout: `
Healthy:            false
Failure Tolerance:  1

Node  ID    Address        Status  Leader  Voter  Healthy  Last Contact  Stable Since
n1    id-1  10.0.0.1:8300  alive   true    true   true     0s            2026-11-01T12:00:00Z
n2    id-2  10.0.0.2:8300  failed  false   false  false    never         2026-11-01T12:00:01Z
n3    id-3  10.0.0.3:8300  alive   false   false  true     9ms           2026-11-01T12:00:02Z

n3 has no vote yet
`},
		{Args: "operator autopilot health -format json", Responses: map[string]string{health: `429 {"Healthy":false,"Servers":null}`}, Requests: health, Code: 1, Stdout: `
{
    "Healthy": false,
    "FailureTolerance": 0,
    "Servers": null
}
`},
		{Args: "operator autopilot health", Responses: map[string]string{health: "503 no leader"}, Requests: health, Code: 1, Stderr: "the agent answered 503: no leader"},
		{Args: "operator autopilot state", Responses: map[string]string{state: `200 {"Healthy":true,"FailureTolerance":1,"OptimisticFailureTolerance":1,"Leader":"id-1","Voters":["id-1","id-2"],"Servers":{
			"id-2":{"ID":"id-2","Name":"n2","Address":"10.0.0.2:8300","NodeStatus":"alive","Version":"0.4.0","LastContact":"2ms","LastTerm":3,"LastIndex":41,"Healthy":true,"Status":"voter","NodeType":"voter"},
			"id-1":{"ID":"id-1","Name":"n1","Address":"10.0.0.1:8300","NodeStatus":"alive","Version":"0.4.0","LastContact":"0s","LastTerm":3,"LastIndex":42,"Healthy":true,"Status":"leader","NodeType":"voter","Meta":{"foo":"bar","a":"b"}}}}`},
			Requests: state, Stdout: `
Healthy:                      true
Failure Tolerance:            1
Optimistic Failure Tolerance: 1
Leader:                       id-1
Voters:
   id-1
   id-2
Servers:
   id-1
      Name:            n1
      Address:         10.0.0.1:8300
      Version:         0.4.0
      Status:          leader
      Node Type:       voter
      Node Status:     alive
      Healthy:         true
      Last Contact:    0s
      Last Term:       3
      Last Index:      42
      Meta
         "a": "b"
         "foo": "bar"
   id-2
      Name:            n2
      Address:         10.0.0.2:8300
      Version:         0.4.0
      Status:          voter
      Node Type:       voter
      Node Status:     alive
      Healthy:         true
      Last Contact:    2ms
      Last Term:       3
      Last Index:      41
`},
	} {
		e.Check(t, program)
	}
}

func TestOperatorUsage(t *testing.T) {
	const path = "GET /v1/operator/usage"
	consoletest.Example{Args: "operator usage instances", Responses: map[string]string{path: `200 {"Usage":{"dc1":{"Nodes":3,"Services":2,"ServiceInstances":12}}}`}, Requests: path, Stdout: `
DC   Nodes  Services  Service instances
dc1  3      2         12
`}.Check(t, program)
	const all = path + "?global="
	consoletest.Example{Args: "operator usage instances -all-datacenters", Responses: map[string]string{all: `200 {"Usage":{"dc2":{"Nodes":1},"dc1":{"Nodes":3,"Services":2,"ServiceInstances":12}}}`}, Requests: all, Stdout: `
DC   Nodes  Services  Service instances
dc1  3      2         12
dc2  1      0         0
`}.Check(t, program)
}

func TestOperatorBrake(t *testing.T) {
	const list, lift = "GET /v1/operator/brakes", "PUT /v1/operator/brake/lift?service=web"
	for _, e := range []consoletest.Example{
		{Args: "operator brake list", Responses: map[string]string{list: `200 [{"Service":"web","Index":812,"Percent":50,"Failed":3,"Of":4}]`}, Requests: list, Stdout: `
Service  Failed  Of  Allowed  Since Index  Lifted
web      3       4   50%      812          false
`},
		{Args: "operator brake list", Responses: map[string]string{list: "200 []"}, Requests: list, Stderr: "No brake is active.\n"},
		{Args: "operator brake lift web", Responses: map[string]string{lift: "200 true"}, Requests: lift, Stdout: "The brake of service \"web\" is lifted\n"},
		{Args: "operator brake lift web", Responses: map[string]string{lift: `404 service "web" has no active brake`}, Requests: lift, Code: 1, Stderr: "has no active brake"},
		{Args: "operator brake lift", Code: 2, Stderr: "name of a service"},
	} {
		e.Check(t, program)
	}
}
