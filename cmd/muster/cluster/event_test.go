package cluster

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestEvent(t *testing.T) {
	const fired = `200 {"ID":"b54fe110-7af5-4afc-91fb-afc8ba432b1c","Name":"deploy"}`
	said := "Event ID: b54fe110-7af5-4afc-91fb-afc8ba432b1c\n"
	for _, e := range []consoletest.Example{
		{Args: "event -name deploy", Responses: map[string]string{"PUT /v1/event/fire/deploy": fired}, Requests: "PUT /v1/event/fire/deploy", Stdout: said},
		{Args: "event -name=deploy -node ^n -service web -tag v1 1.2.3", Responses: map[string]string{"PUT /v1/event/fire/deploy?node=%5En&service=web&tag=v1": fired},
			Requests: "PUT /v1/event/fire/deploy?node=%5En&service=web&tag=v1 <- 1.2.3", Stdout: said},
		{Args: "event 1.2.3 -name deploy -datacenter dc2", Responses: map[string]string{"PUT /v1/event/fire/deploy?dc=dc2": "500 No path to datacenter"},
			Requests: "PUT /v1/event/fire/deploy?dc=dc2 <- 1.2.3", Code: 1, Stderr: "No path to datacenter"},
		{Args: "event", Code: 2, Stderr: "-name is missing"},
		{Args: "event -name x -tag y", Code: 2, Stderr: "-tag needs -service"},
		{Args: "event -name x a b", Code: 2, Stderr: `unexpected argument "b" after PAYLOAD`},
	} {
		e.Check(t, program)
	}
}
