package enroll

import (
	"strings"
	"testing"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

func TestRevocationRepeatsItsSteps(t *testing.T) {
	const (
		peers    = "GET /v1/operator/raft/configuration"
		transfer = "POST /v1/operator/raft/transfer-leader"
		revoke   = "DELETE /v1/operator/enrolment/host/s1"

		s1Leads = `200 {"Servers": [{"Node": "s1", "Leader": true}, {"Node": "s2"}]}`
		s2Leads = `200 {"Servers": [{"Node": "s1"}, {"Node": "s2", "Leader": true}]}`
		lost    = "the server was lost; the write may or may not have been applied"
	)
	fourTransfers := strings.Repeat(peers+"\n"+transfer+"\n", 4) + peers

	for _, e := range []consoletest.Example{
		{
			Responses: map[string]string{peers: s2Leads, revoke: "500/outcome_unknown " + lost},
			Requests:  peers + strings.Repeat("\n"+revoke, 4),
			Stderr:    "run `muster host revoke s1` again, on a host other than s1: the agent answered 500: " + lost,
		},
		{
			Responses: map[string]string{peers: s2Leads, revoke: "500 no leader"},
			Requests:  peers + "\n" + revoke,
			Stderr:    "Error: the agent answered 500: no leader",
		},
		{
			Responses: map[string]string{peers: s1Leads, transfer: `200 {"Success": true}`},
			Requests:  fourTransfers,
			Stderr:    "s1 is the leader, and must hand that over first: it was elected again",
		},
		{
			Responses: map[string]string{peers: s1Leads, transfer: "500 no other server answers"},
			Requests:  fourTransfers,
			Stderr:    "must hand that over first: the agent answered 500: no other server answers",
		},
		{
			Responses: map[string]string{peers: s1Leads, transfer: "403 Permission denied"},
			Requests:  peers + "\n" + transfer + "\n" + peers,
			Stderr:    "Permission denied",
		},
	} {
		e.Args, e.Code = "host revoke -yes s1", 1
		e.Check(t, console.Program{Commands: undatedCommands})
	}
}
