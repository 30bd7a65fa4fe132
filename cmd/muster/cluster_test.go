package main

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestJoin(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "join 10.0.0.1 [::1]:8301", Responses: map[string]string{"PUT /v1/agent/join/10.0.0.1": "200 ", "PUT /v1/agent/join/%5B::1%5D:8301": "200 "},
			Requests: "PUT /v1/agent/join/10.0.0.1\nPUT /v1/agent/join/%5B::1%5D:8301", Stdout: "Successfully joined cluster by contacting 2 nodes.\n"},
		{Args: "join 10.0.0.1 10.0.0.2 -wan", Responses: map[string]string{"PUT /v1/agent/join/10.0.0.1?wan=1": "503 nobody answers", "PUT /v1/agent/join/10.0.0.2?wan=1": "200 "},
			Requests: "PUT /v1/agent/join/10.0.0.1?wan=1\nPUT /v1/agent/join/10.0.0.2?wan=1", Stdout: "Successfully joined cluster by contacting 1 nodes.\n",
			Stderr: "Error joining address '10.0.0.1': the agent answered 503: nobody answers\n"},
		{Args: "join a", Responses: map[string]string{"PUT /v1/agent/join/a": "503 no"}, Requests: "PUT /v1/agent/join/a", Code: 1, Stderr: "no node joined"},
		{Args: "join", Code: 2, Stderr: "ADDRESS is missing"},
	} {
		e.Check(t, program)
	}
}

func TestForceLeave(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "force-leave n1", Responses: map[string]string{"PUT /v1/agent/force-leave/n1": "200 "}, Requests: "PUT /v1/agent/force-leave/n1"},
		{Args: "force-leave -prune -wan n1.dc2", Responses: map[string]string{"PUT /v1/agent/force-leave/n1.dc2?prune=1&wan=1": "200 "},
			Requests: "PUT /v1/agent/force-leave/n1.dc2?prune=1&wan=1"},
		{Args: "force-leave none", Responses: map[string]string{"PUT /v1/agent/force-leave/none": "404 no"}, Requests: "PUT /v1/agent/force-leave/none",
			Code: 1, Stderr: "there is no member \"none\" (`muster members` lists them)"},
		{Args: "force-leave", Code: 2, Stderr: "NODE is missing"},
	} {
		e.Check(t, program)
	}
}

func TestMembersFilters(t *testing.T) {
	members := map[string]string{"GET /v1/agent/members?filter=Name+%3D%3D+n1&wan=1": `200 [{"Name":"n1.dc1","Addr":"10.0.0.1","Port":8302,"Status":2,"Tags":{"role":"consul","dc":"dc1"}}]`, "GET /v1/agent/self": "200 {}"}
	for _, e := range []consoletest.Example{
		{Args: "members -wan -segment= -filter Name_==_n1", Responses: members, Requests: "GET /v1/agent/members?filter=Name+%3D%3D+n1&wan=1\nGET /v1/agent/self", Stdout: `
Node    Address        Status   Type    Build  Protocol  DC
n1.dc1  10.0.0.1:8302  leaving  server                   dc1
`},
		{Args: "members -segment alpha", Code: 2, Stderr: `-segment "alpha": there are no segments`},
	} {
		e.Check(t, program)
	}
}

func TestKeyring(t *testing.T) {
	const key = "a1i101sMY8rxB+0eAKD/gw=="
	const body = ` <- {"Key":"` + key + `"}`
	list := map[string]string{"GET /v1/operator/keyring": `200 [
		{"WAN":true,"Datacenter":"dc1","Keys":{"b":1,"a":3},"PrimaryKeys":{"a":3},"NumNodes":3},
		{"WAN":false,"Datacenter":"dc1","Keys":{"a":5},"PrimaryKeys":{"a":5},"NumNodes":5}]`}
	const path = " /v1/operator/keyring"
	for _, e := range []consoletest.Example{
		{Args: "keyring -list", Responses: list, Requests: "GET" + path, Stdout: `
==> Gathering installed encryption keys...

WAN:
  a [3/3]
  b [1/3]

dc1 (LAN):
  a [5/5]
`},
		{Args: "keyring -list-primary", Responses: list, Requests: "GET" + path, Stdout: `
==> Gathering installed encryption keys...

WAN:
  a [3/3]

dc1 (LAN):
  a [5/5]
`},
		{Args: "keyring -list -local-only -relay-factor=5 -format json", Responses: map[string]string{"GET /v1/operator/keyring?local-only=1&relay-factor=5": "200 []"},
			Requests: "GET /v1/operator/keyring?local-only=1&relay-factor=5", Stdout: "[]\n"},
		{Args: "keyring -list", Responses: map[string]string{"GET" + path: `200 [{"Datacenter":"dc1","Messages":{"n2":"no answer"},"NumNodes":2}]`}, Requests: "GET" + path,
			Stdout: "==> Gathering installed encryption keys...\n\ndc1 (LAN):\n", Stderr: "dc1 (LAN) error: 1/2 nodes reported failure\n  n2: no answer\n", Code: 1},
		{Args: "keyring -install " + key, Responses: map[string]string{"POST" + path: "200 "}, Requests: "POST" + path + body, Stdout: "==> Installing new gossip encryption key...\n"},
		{Args: "keyring -use -", Stdin: key + "\n", Responses: map[string]string{"PUT" + path: "200 "}, Requests: "PUT" + path + body, Stdout: "==> Changing primary gossip encryption key...\n"},
		{Args: "keyring -remove " + key + " -relay-factor 1", Responses: map[string]string{"DELETE /v1/operator/keyring?relay-factor=1": "503 in use"},
			Requests: "DELETE /v1/operator/keyring?relay-factor=1" + body, Stdout: "==> Removing gossip encryption key...\n", Stderr: "in use", Code: 1},
		{Args: "keyring", Code: 2, Stderr: "use one of -list, -list-primary, -install, -use, -remove"},
		{Args: "keyring -list -use x", Code: 2, Stderr: "use one of"},
		{Args: "keyring -list -list-primary", Code: 2, Stderr: "use one of"},
		{Args: "keyring -install x -use y", Code: 2, Stderr: "use one of"},
		{Args: "keyring -list=false", Code: 2, Stderr: "use one of"},
		{Args: "keyring -use x -local-only", Code: 2, Stderr: "-local-only needs -list"},
		{Args: "keyring -use x -relay-factor 6", Code: 2, Stderr: "-relay-factor 6 is outside 0 to 5"},
		{Args: "keyring -use -", Code: 2, Stderr: "-use: KEY is empty (`muster keygen` makes one)"},
	} {
		e.Check(t, program)
	}
}
