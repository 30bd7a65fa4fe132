//go:build unix

package enroll

import (
	"os"
	"regexp"
	"testing"
)

func TestServerIsToldHowToBecomeAClient(t *testing.T) {
	m := newMachine(t, map[string]string{"conf/ports.json": `{"ports": {"server": 0}}`})
	forClients := regexp.MustCompile(`muster1_\S+`).FindAllString(m.run("init", "", 0, "SERVERS ONLY"), -1)[1]

	// An agent that has never run cannot leave.
	m.run("enroll", forClients, 0, "1. On the first server: sudo muster host revoke n1")

	if err := os.MkdirAll(m.dir+"/data/raft/wal", 0o700); err != nil {
		t.Fatal(err)
	}
	said := m.run("enroll", forClients, 1, "this host is a server by its files, and the invitation is for a client")

	inOrder := regexp.MustCompile(`(?s)stop here.*1\. .*muster leave.*2\. .*host revoke n1.*3\. .*mv .*4\. Run this command again`)
	if !inOrder.MatchString(said) {
		t.Errorf("the warning or a step is missing:\n%s", said)
	}
}
