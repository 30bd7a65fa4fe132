package cluster

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestMembers(t *testing.T) {
	members := `200 [
		{"Name":"zed","Addr":"10.0.0.9","Port":8301,"Status":4,"Tags":{"role":"node","dc":"dc1","build":"0.1.0:abc","vsn":"2"}},
		{"Name":"alpha","Addr":"fd00::1","Port":8301,"Status":1,"Tags":{"role":"consul","dc":"dc1","build":"0.1.0","vsn":"2"}}]`
	both := map[string]string{"GET /v1/agent/members": members, "GET /v1/agent/members?wan=1": members, "GET /v1/agent/self": `200 {"Datacenters": {
		"us": {"Servers": 1, "CopyIndex": 7, "CopyAge": "1m5s", "LostSince": "2026-12-23T16:00:00Z"}, "ap": {"Servers": 1, "Alive": 1, "CopyAge": "2ms"},
		"eu": {"LostSince": "2026-12-23T15:00:00Z"}}}`}
	const wanRequests = "GET /v1/agent/members?wan=1\nGET /v1/agent/self"
	for _, e := range []consoletest.Example{
		{Args: "members", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
Node   Address         Status  Type    Build  Protocol  DC
alpha  [fd00::1]:8301  alive   server  0.1.0  2         dc1
zed    10.0.0.9:8301   failed  client  0.1.0  2         dc1
`},
		{Args: "members --status=fail.*|left -wan", Responses: both, Requests: wanRequests, Stdout: `
Node  Address        Status  Type    Build  Protocol  DC
zed   10.0.0.9:8301  failed  client  0.1.0  2         dc1
`, Stderr: `
Out of reach: eu since 2026-12-23T15:00:00Z (there is no copy of its catalog); us since 2026-12-23T16:00:00Z (the copy of its catalog is 1m5s old). ` + "`muster doctor`" + ` says what to do.
`},
		{Args: "members -status fail", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
Node  Address        Status  Type    Build  Protocol  DC
zed   10.0.0.9:8301  failed  client  0.1.0  2         dc1
`},
		{Args: "members -status l.*", Responses: both, Requests: "GET /v1/agent/members", Code: 1, Stderr: "no member matches"},
		{Args: "members -detailed -status alive", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
Node   Address         Status  Tags
alpha  [fd00::1]:8301  alive   build=0.1.0,dc=dc1,role=consul,vsn=2
`},
		{Args: "members -status left", Responses: both, Requests: "GET /v1/agent/members", Code: 1, Stderr: `no member matches -status "left"`},
		{Args: "members -status=alive -format=json", Responses: both, Requests: "GET /v1/agent/members", Stdout: `
[
    {
        "Name": "alpha",
        "Addr": "fd00::1",
        "Port": 8301,
        "Tags": {
            "build": "0.1.0",
            "dc": "dc1",
            "role": "consul",
            "vsn": "2"
        },
        "Status": 1,
        "ProtocolMin": 0,
        "ProtocolMax": 0,
        "ProtocolCur": 0,
        "DelegateMin": 0,
        "DelegateMax": 0,
        "DelegateCur": 0
    }
]
`},
	} {
		e.Check(t, program)
	}
}

func TestJoin(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "join 10.0.0.1 [::1]:8301", Responses: map[string]string{"PUT /v1/agent/join/10.0.0.1": "200 ", "PUT /v1/agent/join/%5B::1%5D:8301": "200 "},
			Requests: "PUT /v1/agent/join/10.0.0.1\nPUT /v1/agent/join/%5B::1%5D:8301", Stdout: "Successfully joined cluster by contacting 2 nodes.\n"},
		{Args: "join 10.0.0.1 10.0.0.2 -wan", Responses: map[string]string{"PUT /v1/agent/join/10.0.0.1?wan=1": "503 nobody answers", "PUT /v1/agent/join/10.0.0.2?wan=1": "200 "},
			Requests: "PUT /v1/agent/join/10.0.0.1?wan=1\nPUT /v1/agent/join/10.0.0.2?wan=1", Stdout: "Successfully joined cluster by contacting 1 nodes.\n",
			Stderr: "Error joining address '10.0.0.1': the agent answered 503: nobody answers\n"},
		{Args: "join a", Responses: map[string]string{"PUT /v1/agent/join/a": "503 no"}, Requests: "PUT /v1/agent/join/a", Code: 1, Stderr: "no node joined"},
		{Args: "join", Code: 2, Stderr: "ADDRESS is missing"},
	} {
		e.Check(t, program)
	}
}

func TestForceLeave(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "force-leave n1", Responses: map[string]string{"PUT /v1/agent/force-leave/n1": "200 "}, Requests: "PUT /v1/agent/force-leave/n1"},
		{Args: "force-leave -prune -wan n1.dc2", Responses: map[string]string{"PUT /v1/agent/force-leave/n1.dc2?prune=1&wan=1": "200 "},
			Requests: "PUT /v1/agent/force-leave/n1.dc2?prune=1&wan=1"},
		{Args: "force-leave none", Responses: map[string]string{"PUT /v1/agent/force-leave/none": "404 no"}, Requests: "PUT /v1/agent/force-leave/none",
			Code: 1, Stderr: "there is no member \"none\" (`muster members` lists them)"},
		{Args: "force-leave", Code: 2, Stderr: "NODE is missing"},
	} {
		e.Check(t, program)
	}
}

func TestMembersFilters(t *testing.T) {
	members := map[string]string{"GET /v1/agent/members?filter=Name+%3D%3D+n1&wan=1": `200 [{"Name":"n1.dc1","Addr":"10.0.0.1","Port":8302,"Status":2,"Tags":{"role":"consul","dc":"dc1"}}]`, "GET /v1/agent/self": "200 {}"}
	for _, e := range []consoletest.Example{
		{Args: "members -wan -segment= -filter Name_==_n1", Responses: members, Requests: "GET /v1/agent/members?filter=Name+%3D%3D+n1&wan=1\nGET /v1/agent/self", Stdout: `
Node    Address        Status   Type    Build  Protocol  DC
n1.dc1  10.0.0.1:8302  leaving  server                   dc1
`},
		{Args: "members -segment alpha", Code: 2, Stderr: `-segment: there are no segments`},
	} {
		e.Check(t, program)
	}
}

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
