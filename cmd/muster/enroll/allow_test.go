package enroll

import (
	"testing"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

func TestHostAllow(t *testing.T) {
	const (
		hosts  = "GET /v1/operator/enrolment/hosts"
		token  = "GET /v1/acl/token/t1?expanded=true"
		read   = "GET /v1/acl/policy/p1"
		update = "PUT /v1/acl/policy/p1?if-hash=0102"

		webRule = `service \"web\" { policy = \"write\" }\n`
		dbRule  = `service \"db\" { policy = \"write\" }\n`
	)
	responses := map[string]string{
		hosts: `200 [{"Node": "web1", "Token": "t0", "Revoked": true}, {"Node": "web1", "Token": "t1"},
			{"Node": "web2", "Token": "t2", "Revoked": true}]`,
		token: `200 {"ExpandedPolicies": [{"ID": "p0", "Name": "shared"},
			{"ID": "p1", "Name": "host-p1"}]}`,
		read:   `200 {"ID": "p1", "Name": "host-p1", "Description": "mine", "Rules": "` + webRule + `", "Hash": "AQI="}`,
		update: "200 {}",
	}

	for _, e := range []consoletest.Example{
		{
			Args: "host allow web1 -service db",
			Requests: hosts + "\n" + token + "\n" + read + "\n" + update + ` <- {"ID":"p1","Name":"host-p1","Description":"mine",` +
				`"Rules":"` + webRule + dbRule + `","Hash":"AQI=","CreateIndex":0,"ModifyIndex":0}`,
			Stdout: "web1 may now register db.\n",
		},
		{Args: "host allow WEB1 -service web", Requests: hosts + "\n" + token + "\n" + read, Stdout: "WEB1 may already register web.\n"},
		{Args: "host allow web2 -service db", Requests: hosts, Code: 1, Stderr: "is not an enrolled host, or has been revoked"},
		{Args: "host allow web1", Code: 2, Stderr: "-service is missing"},
		{Args: "host allow web1 -service *", Code: 2, Stderr: "-service: service name"},
	} {
		e.Responses = responses
		e.Check(t, console.Program{Commands: undatedCommands})
	}
}
