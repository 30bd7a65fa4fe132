package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestDrain(t *testing.T) {
	const node, web = "PUT /v1/agent/drain?reason=draining", "PUT /v1/agent/drain?reason=update&service=web"
	const leave, checks, back = "PUT /v1/agent/leave", "GET /v1/agent/checks", "PUT /v1/agent/maintenance?enable=false"
	const refusal = "409 the other servers could not elect a leader"
	for _, e := range []consoletest.Example{
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: "200 "}, Requests: checks + "\n" + node + "\n" + leave,
			Stdout: "The node is out of answers, waiting 1ms for those given before\nGraceful leave complete\n"},
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: refusal, back: "200 "},
			Requests: checks + "\n" + node + "\n" + leave + "\n" + back, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of answers, waiting 1ms for those given before\n" +
				"The cluster needs this agent: it does not leave, and the node is in answers again\n"},
		{Args: "drain", Responses: map[string]string{checks: `200 {"_node_maintenance": {}}`, node: `200 {"Wait":"1ms"}`, leave: refusal},
			Requests: checks + "\n" + node + "\n" + leave, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of answers, waiting 1ms for those given before\n"},
		{Args: "drain -stay -wait 2ms", Responses: map[string]string{node: `200 {"Wait":"1h"}`}, Requests: node,
			Stdout: "The node is out of answers, waiting 2ms for those given before\nThe node is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `200 {"Wait":"1ms"}`}, Requests: web,
			Stdout: "Service \"web\" is out of answers, waiting 1ms for those given before\nService \"web\" is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `404 this agent has no service with id "web"`}, Requests: web, Code: 1, Stderr: "no service"},
		{Args: "drain -stay", Responses: map[string]string{node: `200 {"Wait":"soon"}`}, Requests: node, Code: 1, Stderr: "a wait of"},
		{Args: "drain -wait=-1s", Code: 2, Stderr: "-wait is negative"},
		{Args: "drain web", Code: 2, Stderr: "unexpected argument"},
	} {
		e.Check(t, program)
	}
}
