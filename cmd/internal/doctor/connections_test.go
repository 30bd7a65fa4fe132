package doctor

import (
	"net"
	"testing"

	"muster/catalog/api"
)

// The errors are those that agents have met in such clusters.
func TestJudgeConnections(t *testing.T) {
	const (
		key    = "gossip: join: failed to join 10.0.0.1:8301: no installed keys could decrypt the message"
		dc     = `gossip: join: failed to join 10.0.0.1:8301: refused: member s1 at 10.0.0.1:8301 is of datacenter "dc1", this agent is of "dc9"`
		reset  = "feed of 10.0.0.1:8300: read tcp 10.0.0.2:58990->10.0.0.1:8300: read: connection reset by peer"
		plain  = "feed of 10.0.0.1:8300: connect to server 10.0.0.1:8300: dial server 10.0.0.1:8300: TLS handshake: EOF"
		domain = "feed of 10.0.0.1:8300: connect to server 10.0.0.1:8300: dial server 10.0.0.1:8300: TLS handshake: the certificate is not that of server.dc1.other, but of server.dc1.consul, localhost"
		down   = "gossip: join: failed to join 10.0.0.1:8301: dial tcp 10.0.0.1:8301: connect: connection refused"
		none   = "no server is known"
		away   = `member a at 10.0.0.1:8301 is of datacenter "fra1", this agent is of "dc1"`
	)
	for _, v := range []verdict{
		{"well", judgeConnections("", "", false), "ok no errors between this agent and the others"},
		{"key", judgeConnections(key, none, false), "FAIL it has not joined the others: the gossip keys differ (" + key + ")"},
		{"datacenter", judgeConnections(dc, none, true), "FAIL its datacenter is not that of the agents in retry_join (" + dc + ")"},
		{"domain", judgeConnections("", domain, true), "FAIL its domain or datacenter is not the one in the servers' certificates (" + domain + ")"},
		{"no TLS here", judgeConnections("", reset, false), "FAIL the servers close its connections: it does not use TLS, and they require it (verify_incoming) (" + reset + ")"},
		{"no TLS there", judgeConnections("", plain, true), "FAIL it uses TLS, and the servers do not (" + plain + ")"},
		{"a crash", judgeConnections("", reset, true), "warn no server sends it the catalog: " + reset},
		{"left behind", judgeAway(away, "", none), "FAIL its datacenter is not that of the servers it knows (" + away + ")"},
		{"one left behind", judgeAway("", away, ""), "warn an agent of another datacenter gossips with this one (" + away + ")"},
		{"down", judgeConnections(down, none, false), "FAIL it has not joined the others: " + down},
	} {
		v.try(t)
	}
}

func TestJudgeChecks(t *testing.T) {
	for _, v := range []verdict{
		{"none", judgeChecks(0, 0), "ok the agent runs none"},
		{"well", judgeChecks(0, 3), "ok 0 of 3 are critical"},
		{"some", judgeChecks(2, 3), "warn 2 of 3 are critical"},
		{"the only one", judgeChecks(1, 1), "warn 1 of 1 are critical"},
		{"all", judgeChecks(3, 3), "FAIL 3 of 3 are critical: DNS returns none of this agent's instances"},
	} {
		v.try(t)
	}
}

func TestJudgeServices(t *testing.T) {
	for _, v := range []verdict{
		{"mistyped", judgeServices(map[string]api.AgentService{"web": {Address: "10.0.0.256"}, "db": {Address: "010.0.0.1"}, "ok": {Address: "10.0.0.1"}, "name": {Address: "db7"}}),
			"FAIL DNS leaves out services with a mistyped address: db (010.0.0.1), web (10.0.0.256)"},
	} {
		v.try(t)
	}
	if found := judgeServices(map[string]api.AgentService{"a": {}, "ok": {Address: "10.0.0.1"}}); found != nil {
		t.Errorf("found %v", found)
	}
}

func TestRecursors(t *testing.T) {
	closed, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := closed.LocalAddr().String()
	_ = closed.Close()
	if l := askRecursor(t.Context(), at); l.err == nil {
		t.Error("nothing listens, and yet it answered")
	}
	dead := lookup{err: &net.DNSError{Err: "timeout", IsTimeout: true}}
	alive := lookup{err: &net.DNSError{Err: "no such host", IsNotFound: true}}
	for _, v := range []verdict{
		{"none", judgeRecursors(nil, nil), "ok none are set: names outside the zones are refused"},
		{"well", judgeRecursors([]string{"10.0.0.2", "10.0.0.3"}, []lookup{{}, alive}), "ok 2 recursors answer"},
		{"one", judgeRecursors([]string{"10.0.0.2", "10.0.0.3"}, []lookup{{}, dead}), "warn 1 of 2 recursors do not answer: 10.0.0.3 (timeout)"},
		{"all", judgeRecursors([]string{"10.0.0.2"}, []lookup{dead}), "FAIL no recursor answers, and names outside the zones get SERVFAIL: 10.0.0.2 (timeout)"},
	} {
		v.try(t)
	}
}
