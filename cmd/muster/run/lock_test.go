package run

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestLockCommandLine(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "lock", Code: 2, Stderr: "PREFIX is missing"},
		{Args: "lock a", Code: 2, Stderr: "COMMAND is missing"},
		{Args: "lock -n 0 a true", Code: 2, Stderr: "-n must be at least 1"},
		{Args: "lock -try 1s -timeout 1s a true", Code: 2, Stderr: "-try and -timeout are the same"},
		{Args: "lock -try -1s a true", Code: 2, Stderr: "must be more than 0"},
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
