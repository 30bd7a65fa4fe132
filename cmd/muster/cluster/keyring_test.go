package cluster

import (
	"encoding/base64"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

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
		{Args: "keyring", Code: 2, Stderr: "use one of -list, -list-primary, -install, -use, -remove, -rotate"},
		{Args: "keyring -rotate -list", Code: 2, Stderr: "use one of"},
		{Args: "keyring -rotate -local-only", Code: 2, Stderr: "-local-only needs -list"},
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
