package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestForcePrimary(t *testing.T) {
	const force = "PUT /v1/agent/service/force-primary/db"
	answer := func(response string) map[string]string { return map[string]string{force: response} }

	for _, e := range []consoletest.Example{
		{
			Args: "services force-primary -id db", Responses: answer(`200 {"Node": "db1", "ID": "db", "Tag": "primary"}`), Requests: force,
			Stdout: "db on db1 now has the tag \"primary\"\n", Stderr: "Warning: writes may be lost",
		},
		{
			Args: "services force-primary -id db", Responses: answer(`200 {"Node": "db1", "ID": "db", "Tag": "primary", "Already": true}`),
			Requests: force, Stdout: "db on db1 already has the tag \"primary\"\n",
		},
		{
			Args: "services force-primary -id db", Responses: answer("409 db on db2 is healthy"), Requests: force,
			Code: 1, Stderr: "db on db2 is healthy",
		},
		{
			Args: "services force-primary -id db -tag shard1", Responses: map[string]string{force + "?tag=shard1": "400 no such tag"},
			Requests: force + "?tag=shard1", Code: 1, Stderr: "no such tag",
		},
	} {
		e.Check(t, program)
	}
}
