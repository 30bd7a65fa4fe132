package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestMaint(t *testing.T) {
	checks := map[string]string{"GET /v1/agent/checks": `200 {
		"_service_maintenance:web":{"Node":"n1","CheckID":"_service_maintenance:web","Notes":"disk"},
		"_node_maintenance":{"Node":"n1","CheckID":"_node_maintenance","Notes":"kernel"},
		"other":{"CheckID":"other"}}`, "GET /v1/holds?stale=": "404 an older agent"}
	for _, e := range []consoletest.Example{
		{Args: "maint", Responses: checks, Requests: "GET /v1/agent/checks\nGET /v1/holds?stale=\nGET /v1/agent/self", Stderr: "Holds are not listed", Stdout: `
Node:
  Name:   n1
  Reason: kernel

Service:
  ID:     web
  Reason: disk
`},
		{Args: "maint", Responses: map[string]string{"GET /v1/agent/checks": "200 {}", "GET /v1/holds?stale=": "200 []"}, Requests: "GET /v1/agent/checks\nGET /v1/holds?stale=\nGET /v1/agent/self",
			Stderr: "Nothing is in maintenance here.\nApart from holds, this covers only the agent at "},
		{Args: "maint -format json", Responses: map[string]string{"GET /v1/agent/checks": "200 {}"}, Requests: "GET /v1/agent/checks", Stdout: "[]\n"},
		{Args: "maint -enable -reason new_disk", Responses: map[string]string{"PUT /v1/agent/maintenance?enable=true&reason=new+disk": "200 "},
			Requests: "PUT /v1/agent/maintenance?enable=true&reason=new+disk", Stdout: "Node maintenance is now enabled\n"},
		{Args: "maint -enable -for 10m -service web", Responses: map[string]string{"PUT /v1/agent/service/maintenance/web?enable=true&expires=10m0s": "200 "},
			Requests: "PUT /v1/agent/service/maintenance/web?enable=true&expires=10m0s", Stdout: "Maintenance of service \"web\" is now enabled for 10m0s\n"},
		{Args: "maint -disable -for 10m", Code: 2, Stderr: "-for needs -enable"},
		{Args: "maint -enable -for -1s", Code: 2, Stderr: "-for needs -enable"},
		{Args: "maint -disable -service web/1", Responses: map[string]string{"PUT /v1/agent/service/maintenance/web%2F1?enable=false": "200 ", "GET /v1/agent/self": "403 Permission denied"},
			Requests: "PUT /v1/agent/service/maintenance/web%2F1?enable=false\nGET /v1/agent/self", Stdout: "Maintenance of service \"web/1\" is now disabled\n"},
		{Args: "maint -enable -service none", Responses: map[string]string{"PUT /v1/agent/service/maintenance/none?enable=true": "404 no service with id \"none\""},
			Requests: "PUT /v1/agent/service/maintenance/none?enable=true", Code: 1, Stderr: `no service with id "none"`},
	} {
		e.Check(t, program)
	}
}

func TestDrain(t *testing.T) {
	const node, web = "PUT /v1/agent/drain?reason=draining", "PUT /v1/agent/drain?reason=update&service=web"
	const leave, checks, back = "PUT /v1/agent/leave", "GET /v1/agent/checks", "PUT /v1/agent/maintenance?enable=false"
	const refusal = "409 the other servers could not elect a leader"
	for _, e := range []consoletest.Example{
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: "200 "}, Requests: checks + "\n" + node + "\n" + leave,
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\nGraceful leave complete\n"},
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: refusal, back: "200 "},
			Requests: checks + "\n" + node + "\n" + leave + "\n" + back, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\n" +
				"The cluster needs this agent: it does not leave, and the node is back in DNS answers\n"},
		{Args: "drain", Responses: map[string]string{checks: `200 {"_node_maintenance": {}}`, node: `200 {"Wait":"1ms"}`, leave: refusal},
			Requests: checks + "\n" + node + "\n" + leave, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\n"},
		{Args: "drain -stay -wait 2ms", Responses: map[string]string{node: `200 {"Wait":"1h"}`}, Requests: node,
			Stdout: "The node is out of DNS answers, waiting 2ms for cached answers to expire\nThe node is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `200 {"Wait":"1ms"}`}, Requests: web,
			Stdout: "Service \"web\" is out of DNS answers, waiting 1ms for cached answers to expire\nService \"web\" is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `404 this agent has no service with id "web"`}, Requests: web, Code: 1, Stderr: "no service"},
		{Args: "drain -stay", Responses: map[string]string{node: `200 {"Wait":"soon"}`}, Requests: node, Code: 1, Stderr: "a wait of"},
		{Args: "drain -wait=-1s", Code: 2, Stderr: "-wait is negative"},
		{Args: "drain web", Code: 2, Stderr: "unexpected argument"},
	} {
		e.Check(t, program)
	}
}
