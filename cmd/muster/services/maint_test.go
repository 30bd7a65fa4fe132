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
			Requests: "PUT /v1/agent/service/maintenance/web%2F1?enable=false\nGET /v1/agent/checks/standing\nGET /v1/agent/self", Stdout: "Maintenance of service \"web/1\" is now disabled\n"},
		{Args: "maint -enable -service none", Responses: map[string]string{"PUT /v1/agent/service/maintenance/none?enable=true": "404 no service with id \"none\""},
			Requests: "PUT /v1/agent/service/maintenance/none?enable=true", Code: 1, Stderr: `no service with id "none"`},
	} {
		withoutDNS(e).Check(t, program)
	}
}
