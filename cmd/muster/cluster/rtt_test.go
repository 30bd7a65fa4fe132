package cluster

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestRTT(t *testing.T) {
	const (
		self  = `200 {"Config":{"Datacenter":"dc1","NodeName":"n1"}}`
		nodes = `200 [
			{"Node":"n1","Segment":"","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":0.2,"Adjustment":0,"Height":0.0001}},
			{"Node":"n2","Segment":"","Coord":{"Vec":[0.0005,0,0,0,0,0,0,0],"Error":0.2,"Adjustment":0.00001,"Height":0.0001}},
			{"Node":"odd","Segment":"","Coord":{"Vec":[1],"Error":0.2,"Adjustment":0,"Height":0}}]`
		datacenters = `200 [{"Datacenter":"dc1","AreaID":"wan","Coordinates":[{"Node":"n1","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Adjustment":0,"Height":0}}]},
			{"Datacenter":"dc2","AreaID":"wan","Coordinates":[{"Node":"n1","Coord":{"Vec":[0,0.03,0.04,0,0,0,0,0],"Error":1,"Adjustment":0,"Height":0}}]}]`
	)
	const own, lan, wan = "GET /v1/agent/self\n", "GET /v1/coordinate/nodes", "GET /v1/coordinate/datacenters"
	answers := map[string]string{
		"GET /v1/agent/self": self, "GET /v1/coordinate/nodes": nodes, "GET /v1/coordinate/datacenters": datacenters,
	}
	for _, e := range []consoletest.Example{
		{Args: "rtt n2", Requests: own + lan, Stdout: "\nEstimated n2 <-> n1 rtt: 0.710 ms (using LAN coordinates)\n"},
		{Args: "rtt N1 n2", Requests: lan, Stdout: "\nEstimated N1 <-> n2 rtt: 0.710 ms (using LAN coordinates)\n"},
		{Args: "rtt -wan n1.dc2", Requests: own + wan, Stdout: "\nEstimated n1.dc2 <-> n1.dc1 rtt: 50.000 ms (using WAN coordinates)\n"},
		{Args: "rtt n1.dc2 -wan n1.DC2", Requests: wan, Stdout: "\nEstimated n1.dc2 <-> n1.DC2 rtt: 0.000 ms (using WAN coordinates)\n"},
		{Args: "rtt n1 n3", Requests: lan, Code: 1, Stderr: `there is no coordinate of "n3"`},
		{Args: "rtt n1 odd", Requests: lan, Code: 1, Stderr: "Vec has 1 numbers, not 8"},
		{Args: "rtt -wan n1", Requests: "GET /v1/agent/self", Code: 2, Stderr: "a server is written NODE.DATACENTER"},
		{Args: "rtt", Code: 2, Stderr: "NODE1"},
	} {
		e.Responses = answers
		e.Check(t, program)
	}
}
