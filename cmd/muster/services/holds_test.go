package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestMaintWithHolds(t *testing.T) {
	const set, lift, list = "PUT /v1/holds", "PUT /v1/holds/lift", "GET /v1/holds"
	const holds = `200 [{"ID":"node=n1"},{"ID":"zone=a","Reason":"disks","Until":"2026-01-02T03:04:05Z"}]`
	safe := map[string]string{set: `200 {"ID":"zone=a","Services":[{"Service":"web","Nodes":["n1","n2"],"Selected":2,"Healthy":1,"Left":3}]}`}
	last := map[string]string{set: `200 {"ID":"zone=a","Services":[{"Service":"db","Nodes":["n1"],"Selected":1,"Healthy":1}]}`}
	kept := map[string]string{set: `200 {"ID":"zone=a","Services":[{"Service":"db","Nodes":["n1"],"Selected":1,"Kept":1,"Roles":["primary"]}]}`}
	const head = "\nService  Selected  Healthy now  Healthy after  Nodes\n"
	const web, db = head + "web      2         4            3              n1, n2\n", head + "db       1         1            0              n1\n"
	const done = "The hold on zone=a is set until you lift it\n"
	const unknown = "The agent has no maintenance of its own. A hold may still apply.\n"
	const table = `
Hold on  Until                 Reason
node=n1  no end                -
zone=a   2026-01-02T03:04:05Z  disks
`
	for _, e := range []consoletest.Example{
		{Args: "maint -enable -zone a -reason disks -for 1s", Responses: safe, Stdout: web + done,
			Requests: set + ` <- {"Selection":{"Zone":"a"},"Reason":"disks","Expires":1000000000,"DryRun":true}` + "\n" + set + ` <- {"Selection":{"Zone":"a"},"Reason":"disks","Expires":1000000000}`},
		{Args: "maint -enable -dry-run -node n1 -service-name web -tag v1 -node-meta rack=r1 -region eu", Responses: safe, Stdout: web,
			Requests: set + ` <- {"Selection":{"Node":"n1","Service":"web","Tag":"v1","NodeMeta":{"rack":"r1"},"Region":"eu"},"DryRun":true}`},
		{Args: "maint -enable -zone a", Responses: last, Stdout: db, Code: 1, Stderr: "db would have no healthy instance; add -force",
			Requests: set + ` <- {"Selection":{"Zone":"a"},"DryRun":true}`},
		{Args: "maint -enable -zone a", Responses: kept, Code: 1, Stderr: "add -force", Requests: set + ` <- {"Selection":{"Zone":"a"},"DryRun":true}`,
			Stdout: head + "db       1         0            0              n1\n" +
				"Critical instances of db that a guard keeps in DNS: 1 now, 0 after.\nThe role primary.db loses its holder.\n"},
		{Args: "maint -enable -zone a -force", Responses: last, Stdout: db + done,
			Requests: set + ` <- {"Selection":{"Zone":"a"},"Force":true,"DryRun":true}` + "\n" + set + ` <- {"Selection":{"Zone":"a"},"Force":true}`},
		{Args: "maint -disable -zone a", Responses: map[string]string{lift: "200 true"}, Requests: lift + ` <- {"Zone":"a"}`, Stdout: "The hold is lifted\n"},
		{Args: "maint -disable -zone a", Responses: map[string]string{lift: "200 false"}, Requests: lift + ` <- {"Zone":"a"}`, Code: 1, Stderr: "no hold has exactly this selection"},
		{Args: "maint -holds", Responses: map[string]string{list: holds}, Requests: list, Stdout: table},
		{Args: "maint -holds", Responses: map[string]string{list: "404 no such path"}, Requests: list, Code: 1, Stderr: "holds need a newer version"},
		{Args: "maint", Responses: map[string]string{"GET /v1/agent/checks": "200 {}", list + "?stale=": holds}, Requests: "GET /v1/agent/checks\n" + list + "?stale=\nGET /v1/agent/self",
			Stderr: "muster maint -all", Stdout: table},
		{Args: "maint", Responses: map[string]string{"GET /v1/agent/checks": "200 {}", list + "?stale=": "500 no server"}, Requests: "GET /v1/agent/checks\n" + list + "?stale=\nGET /v1/agent/self",
			Stderr: "no server\n" + unknown},
		{Args: "maint", Responses: map[string]string{"GET /v1/agent/checks": "200 {}", list + "?stale=": "404 no such path"}, Requests: "GET /v1/agent/checks\n" + list + "?stale=\nGET /v1/agent/self",
			Stderr: "Holds are not listed: holds need a newer version"},
		{Args: "maint -enable -node a -node b", Code: 2, Stderr: "-node is repeated"},
		{Args: "maint -disable -node a -tag x -tag y", Code: 2, Stderr: "-tag is repeated"},
		{Args: "maint -enable -node= -zone a", Code: 2, Stderr: "-node is empty"},
		{Args: "maint -enable -node-meta rack=1 -node-meta rack=2", Code: 2, Stderr: "a different key"},
		{Args: "maint -enable -zone a -service web", Code: 2, Stderr: "a hold takes -service-name"},
		{Args: "maint -enable -dry-run", Code: 2, Stderr: "need -enable and a selection"},
		{Args: "maint -enable -datacenter dc2", Code: 2, Stderr: "-datacenter needs"},
		{Args: "maint -zone a", Code: 2, Stderr: "needs -enable or -disable"},
	} {
		e.Check(t, program)
	}
}

func TestMaintDisableNamesRemainingHolds(t *testing.T) {
	const self, checks = "GET /v1/agent/self", "GET /v1/health/node/n1?stale="
	const node, web, cache = "PUT /v1/agent/maintenance?enable=false", "PUT /v1/agent/service/maintenance/web?enable=false", "PUT /v1/agent/service/maintenance/cache?enable=false"
	const awaited = "\nGET /v1/agent/checks/standing"
	const lookup, disabled = awaited + "\n" + self + "\n" + checks, "Node maintenance is now disabled\n"
	held := map[string]string{node: "200 ", web: "200 ", cache: "200 ", self: `200 {"Config":{"NodeName":"n1"}}`, checks: `200 [
		{"CheckID":"_service_maintenance:_hold:db","ServiceID":"db","Notes":"disks (hold on tag=v1)"},
		{"CheckID":"_service_maintenance:_hold:web","ServiceID":"web","Notes":"disks (hold on tag=v1)"},
		{"CheckID":"service:cache","ServiceID":"cache"}]`}
	for _, e := range []consoletest.Example{
		{Args: "maint -disable", Responses: held, Requests: node + lookup, Stdout: disabled,
			Stderr: "A hold still keeps db, web out: disks (hold on tag=v1)\nTo lift a hold, add its selection"},
		{Args: "maint -disable -service web", Responses: held, Requests: web + lookup, Stdout: "Maintenance of service \"web\" is now disabled\n", Stderr: "keeps web out"},
		{Args: "maint -disable -service cache", Responses: held, Requests: cache + lookup, Stdout: "Maintenance of service \"cache\" is now disabled\n"},
		{Args: "maint -disable", Responses: map[string]string{node: "200 ", self: "500 broken"}, Requests: node + awaited + "\n" + self, Stdout: disabled, Stderr: "A hold may still apply"},
	} {
		withTargetLookup(e).Check(t, program)
	}
}
