//go:build unix

package enroll

import (
	"net"
	"os"
	"strings"
	"testing"

	"muster/catalog/enrolment"
	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
	"muster/consensus/enroll"
)

func TestInvitationsOfOtherKinds(t *testing.T) {
	const (
		create     = "POST /v1/operator/enrolment/invitations"
		shortLived = create + ` <- {"Role":"client","RevokeAfter":60000000000}`
		datacenter = create + ` <- {"Role":"datacenter","Datacenter":"ams"}`
	)
	type responses = map[string]string
	for _, e := range []consoletest.Example{
		{
			Args: "invite create -revoke-after 1m", Responses: responses{create: `200 {"Text": "text", "RevokeAfter": 60000000000}`},
			Requests: shortLived, Stdout: "text\n", Stderr: "revoked when it has been gone for 1m0s",
		},
		{
			Args: "invite create -datacenter ams", Responses: responses{create: `200 {"Text": "text", "Datacenter": "ams", "MaxUses": 1}`},
			Requests: datacenter, Stdout: "text\n", Stderr: "datacenter ams, uses 0/1",
		},
		{Args: "invite create -revoke-after 0s", Stderr: "too short for a restart", Code: 2},
		{Args: "invite create -datacenter ams -uses 2", Stderr: "-datacenter goes only with -ttl", Code: 2},
		{Args: "host revoke -datacenter ams web1", Stderr: `unexpected argument "web1"`, Code: 2},
	} {
		e.Check(t, console.Program{Commands: undatedCommands})
	}
}

// A refusal on the host leaves the invitation unused. A run that fails later keeps the CA, with which it can be repeated.
func TestAnInvitedDatacenterThatDoesNotStart(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closed.Close()
	go func() {
		for conn, err := closed.Accept(); err == nil; conn, err = closed.Accept() {
			conn.Close()
		}
	}()
	ticket := enroll.Ticket{
		Servers: []string{closed.Addr().String()}, Name: "server.fra.consul", CA: strings.Repeat("0", 64), Role: enrolment.Datacenter, Datacenter: "ams", Secret: "s",
	}
	for want, files := range map[string]map[string]string{
		"holds the state of a cluster": {"data/raft/log": "x"},
		"remove retry_join there":      {"conf/a.json": `{"retry_join": ["127.0.0.1"]}`},
		"remove ports.serf_wan there":  {"conf/a.json": `{"ports": {"serf_wan": -1}}`},
	} {
		newMachine(t, files).run("enroll", ticket.Text(), 1, want)
	}
	m := newMachine(t, nil)
	attempt := func() string {
		m.run("enroll", ticket.Text(), 1, "does not answer as a server")
		ca, err := os.ReadFile(m.dir + "/data/tls/pending-ca-" + ticket.ID() + ".json")
		if err != nil {
			t.Fatal(err)
		}
		return string(ca)
	}
	if first := attempt(); attempt() != first {
		t.Error("the second run has another CA")
	}
}
