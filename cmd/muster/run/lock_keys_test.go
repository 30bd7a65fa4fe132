package run

import (
	"fmt"
	"testing"

	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
)

// The next holder takes the lock between the read and the deletion, so the agent refuses the check-and-set.
func TestALeavingHolderDeletesOnlyTheKeyThatItHasRead(t *testing.T) {
	const deletion = "DELETE /v1/kv/jobs/.lock?cas=14"
	fake := consoletest.NewAgent(t, map[string]string{
		"GET /v1/kv/jobs/.lock": fmt.Sprintf(`200 [{"Key": "jobs/.lock", "Flags": %d, "ModifyIndex": 14}]`, uint64(lockFlags)),
		deletion:                "200 false",
	})
	agent, err := client.New(client.Config{Addr: fake.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	leaving := lock{agent: agent, prefix: "jobs", limit: 1}
	if err := leaving.deleteIfUnused(t.Context()); err != nil {
		t.Fatal(err)
	}

	if last := fake.Requests[len(fake.Requests)-1]; last != deletion {
		t.Errorf("the last request is %s, want %s", last, deletion)
	}
}
