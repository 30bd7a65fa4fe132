package run

import (
	"strings"
	"testing"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

var program = console.Program{Commands: Commands}

func TestExecCommandLine(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "exec", Code: 2, Stderr: "COMMAND is missing"},
		{Args: "exec -tag a true", Code: 2, Stderr: "-tag needs -service"},
		{Args: "exec -wait 0s true", Code: 2, Stderr: "-wait and -timeout must be more than 0"},
		{Args: "exec -prefix / true", Code: 2, Stderr: "-prefix is empty"},
		{Args: "exec - x", Code: 2, Stderr: `unexpected argument "x" after -`},
		{Args: "exec -datacenter us true", Code: 1, Stderr: "datacenter us has no healthy server",
			Responses: map[string]string{"GET /v1/agent/self": "200 {}", "GET /v1/health/service/consul?passing=&dc=us": "200 []"},
			Requests:  "GET /v1/agent/self\nGET /v1/health/service/consul?passing=&dc=us"},
		{Args: "exec -", Code: 1, Stderr: "the script is empty"},
	} {
		e.Check(t, program)
	}
}

func TestExecWarnsOfShellSyntax(t *testing.T) {
	env := map[string]string{"CONSUL_HTTP_ADDR": consoletest.NewAgent(t, nil).Addr}
	for line, want := range map[string]bool{
		"exec rm -f cache/*":             true,
		"exec df_-h":                     true,
		"exec echo $HOME":                true,
		"exec ls ~/logs":                 true,
		"exec uptime":                    false,
		"exec logger --tag=a two_words":  false,
		"exec /bin/sh -c ls_*":           false,
		"exec -shell ls *":               false,
		"exec -shell=false find -name *": false,
	} {
		_, stderr, _ := consoletest.Run(t, program, "", env, consoletest.SplitArgs(line)...)
		if got := strings.Contains(stderr, "write -shell"); got != want {
			t.Errorf("%s: warns = %t, want %t: %s", line, got, want, stderr)
		}
	}
}

func TestLockCommandLine(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "lock", Code: 2, Stderr: "PREFIX is missing"},
		{Args: "lock a", Code: 2, Stderr: "COMMAND is missing"},
		{Args: "lock -n 0 a true", Code: 2, Stderr: "-n must be at least 1"},
		{Args: "lock -try 1s -timeout 1s a true", Code: 2, Stderr: "-try and -timeout are the same"},
		{Args: "lock -try -1s a true", Code: 2, Stderr: "must not be negative"},
		{Args: "lock -monitor-retry -1 a true", Code: 2, Stderr: "-monitor-retry is negative"},
		{Args: "lock a true -x", Requests: `PUT /v1/session/create <- {"Behavior":"release","LockDelay":"15s","Name":"lock of a for true","TTL":"15s"}`, Code: 1, Stderr: "create a session: the agent answered 500"},
		{Args: "lock -datacenter us a true", Code: 1, Stderr: "create a session: the agent answered 500",
			Responses: map[string]string{
				"GET /v1/agent/self": `200 {"Config": {"Datacenter": "eu"}}`, "GET /v1/health/service/consul?passing=&dc=us": `200 [{"Node": {"Node": "us1"}}]`,
			},
			Requests: "GET /v1/agent/self\nGET /v1/health/service/consul?passing=&dc=us\n" +
				`PUT /v1/session/create?dc=us <- {"Behavior":"release","LockDelay":"15s","Name":"lock of a for true","Node":"us1","NodeChecks":[],"TTL":"15s"}`},
		{Args: "lock -datacenter EU a true", Code: 1, Stderr: "create a session: the agent answered 500", Responses: map[string]string{"GET /v1/agent/self": `200 {"Config": {"Datacenter": "eu"}}`},
			Requests: "GET /v1/agent/self\n" + `PUT /v1/session/create <- {"Behavior":"release","LockDelay":"15s","Name":"lock of a for true","TTL":"15s"}`},
	} {
		e.Check(t, program)
	}
}

const watchedPair = `{"LockIndex":0,"Key":"web/a","Flags":7,"Value":"dGVzdA==","CreateIndex":12,"ModifyIndex":14}`

func TestWatch(t *testing.T) {
	one := map[string]string{"GET /v1/kv/web/a": "200 [" + watchedPair + "]", "GET /v1/kv/none": "404 "}
	for _, e := range []consoletest.Example{
		{Args: "watch -type key -key web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: `
{
    "LockIndex": 0,
    "Key": "web/a",
    "Flags": 7,
    "Value": "dGVzdA==",
    "CreateIndex": 12,
    "ModifyIndex": 14
}
`},
		{Args: "watch -type key -key none", Responses: one, Requests: "GET /v1/kv/none", Stdout: "null\n"},
		{Args: "watch -type=service -service web -tag v1 -tag v2 -passingonly=true -stale", Responses: map[string]string{"GET /v1/health/service/web?passing=&stale=&tag=v1&tag=v2": "200 []"},
			Requests: "GET /v1/health/service/web?passing=&stale=&tag=v1&tag=v2", Stdout: "[]\n"},
		{Args: "watch -type nodes", Requests: "GET /v1/catalog/nodes", Code: 1, Stderr: "no answer for GET /v1/catalog/nodes"},
		{Args: "watch -type nodes cat", Requests: "GET /v1/catalog/nodes", Code: 1, Stderr: "no answer for GET /v1/catalog/nodes"},
		// Flags after the handler belong to the handler.
		{Args: "watch -type key -key web/a cat; env | sed -n /^CONSUL.INDEX/p; exit 3", Responses: one, Requests: "GET /v1/kv/web/a",
			Stdout: watchedPair + "\nCONSUL_INDEX=7\n", Code: 1, Stderr: "the handler ended with exit code 3"},
		{Args: "watch -type key -key web/a -shell=false false ;", Responses: one, Requests: "GET /v1/kv/web/a", Code: 1, Stderr: "the handler ended with exit code 1"},
		{Args: "watch -type key -key web/a -shell=false /no/such/program", Responses: one, Requests: "GET /v1/kv/web/a", Code: 1, Stderr: "handler: fork/exec /no/such/program"},
		{Args: "watch -type keyprefix -prefix /", Responses: map[string]string{"GET /v1/kv/?recurse=": "200 []"},
			Requests: "GET /v1/kv/?recurse=", Stdout: "[]\n"},
		{Args: "watch -type service -service web -passingonly true cat", Code: 2, Stderr: "write -passingonly=true"},
		{Args: "watch", Code: 2, Stderr: "-type is missing"},
		{Args: "watch -type keys", Code: 2, Stderr: `-type "keys" is not one of checks, event, key`},
		{Args: "watch -type key", Code: 2, Stderr: "-key is missing"},
		{Args: "watch -type nodes -key a", Code: 2, Stderr: "-key means nothing to a watch of type nodes"},
	} {
		e.Check(t, program)
	}
}
