package doctor

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/stats"
	"muster/consensus/gossip"
)

func member(name string, status api.MemberStatus, build string) api.AgentMember {
	m := api.AgentMember{Name: name, Status: int(status), Tags: map[string]string{"build": build, "role": "node"}}
	if name[0] == 's' {
		m.Tags["role"] = "consul"
	}
	return m
}

// server returns an alive member that advertises a lineage.
func server(name, history string) api.AgentMember {
	m := member(name, api.MemberAlive, "1")
	m.Tags["history"] = history
	return m
}

// tagged gives a member a tag.
func tagged(m api.AgentMember, tag, value string) api.AgentMember {
	m.Tags[tag] = value
	return m
}

func TestEvaluateMembers(t *testing.T) {
	const alive, failed, left = api.MemberAlive, api.MemberFailed, api.MemberLeft
	for _, v := range []findingsCase{
		{"well", evaluateMembers([]api.AgentMember{member("s1", alive, "1"), member("c1", alive, "1"), member("c2", left, "1")}, nil), "ok 2 alive, 1 server among them"},
		{"one history", evaluateLineages([]api.AgentMember{server("s1", "1.a"), server("s2", "1.a"), server("new", "")}), "ok all servers have the same raft history"},
		{"a stranger", evaluateLineages([]api.AgentMember{server("s3", "2.b"), server("s1", "1.a"), server("s2", "1.a")}), "FAIL servers hold different data: s1, s2 (1.a), but s3 (2.b)"},
		{"forgotten in the change to TLS", evaluateMembers([]api.AgentMember{tagged(member("s1", alive, "1"), "tls", "1"), tagged(member("c1", alive, "1"), "no-server", "1")}, nil),
			"warn alive, but without a connection to any server, so the catalog may have outdated health for their services: c1\n" +
				"warn some agents use TLS to reach servers, these do not: c1"},
		{"half way to TLS", evaluateMembers([]api.AgentMember{tagged(member("s1", alive, "1"), "tls", "1"), member("c1", alive, "1")}, nil),
			"warn some agents use TLS to reach servers, these do not: c1"},
		{"one of two failed ones answers", evaluateMembers([]api.AgentMember{member("s1", alive, "1"), member("s2", failed, "1"), member("s3", failed, "1")}, []string{"s3"}),
			"FAIL s3: gossip fails, although an agent there answers over TCP\nwarn 1 of 3 failed: s2"},
		{"without a key", evaluateMembers([]api.AgentMember{member("s1", alive, "1"), tagged(member("c1", failed, "1"), api.TagMismatch, string(gossip.NoKeyThere))}, []string{"c1"}),
			"FAIL c1: gossip fails, although the agent there runs: the other agent has no gossip key, and this one encrypts"},
		{"two failed", evaluateMembers([]api.AgentMember{member("s1", alive, "1"), member("s3", failed, "1"), member("s2", failed, "1")}, nil), "warn 2 of 3 failed: s2, s3"},
	} {
		v.check(t)
	}
}

func TestRemediesForStoppedAgents(t *testing.T) {
	const alive, failed = api.MemberAlive, api.MemberFailed
	servers := func(s2, s3 api.MemberStatus) []Finding {
		return evaluateMembers([]api.AgentMember{member("s1", alive, "1"), member("s2", s2, "1"), member("s3", s3, "1")}, nil)
	}
	for _, tc := range []struct {
		got       []Finding
		want, not string
	}{
		{servers(alive, failed), "force-leave", "servers again"},
		{servers(failed, failed), "servers again", "force-leave"},
		{gossipFacts{unreachable: []error{syscall.ECONNREFUSED}}.evaluate(), "the agent runs there", "port 8301"},
		{gossipFacts{unreachable: []error{syscall.ECONNREFUSED, errors.New("refused-1 gossip (timeout)")}}.evaluate(), "port 8301", "the agent runs there"},
	} {
		if got := fmt.Sprint(tc.got); !strings.Contains(got, tc.want) || strings.Contains(got, tc.not) {
			t.Errorf("got %s, want %q and not %q", got, tc.want, tc.not)
		}
	}
}

func TestEvaluateVersions(t *testing.T) {
	const alive, failed = api.MemberAlive, api.MemberFailed
	same := []api.AgentMember{member("s1", alive, "1"), member("s2", alive, "1"), member("s3", failed, "0")}
	for _, v := range []findingsCase{
		{"same", evaluateVersions(same, "1", "1"), "ok all members are 1"},
		{"new program in place", evaluateVersions(same, "1", "2"), "warn the agent is 1, this program is 2"},
		{"half way", evaluateVersions(append(same, member("c1", alive, "2")), "1", "1"), "warn members run different versions: 1 on s1, s2, 2 on c1"},
	} {
		v.check(t)
	}
}

// Such a client says that it has no server, and the first releases do not say that they use TLS.
func TestAMemberThatIsTooOldHasOneFinding(t *testing.T) {
	server, old := member("s1", api.MemberAlive, "2"), member("c1", api.MemberAlive, "1")
	server.Tags["tls"] = "1"
	old.Tags[api.TagTooOld] = "1"
	old.Tags["no-server"] = "1"
	members := []api.AgentMember{server, old}

	for _, v := range []findingsCase{
		{"versions", evaluateVersions(members, "2", "2"), "FAIL these members run a release that is too old for 2: c1"},
		{"members", evaluateMembers(members, nil), "ok 2 alive, 1 server among them"},
	} {
		v.check(t)
	}
}

func TestEvaluateGossip(t *testing.T) {
	for _, v := range []findingsCase{
		{"well", gossipFacts{dialled: 3, alive: 3, hasLag: true, udpAnswered: true}.evaluate(), "ok TCP reaches 3 ports of other members, and UDP works; gossip lag 0 (0 is best, 7 worst)"},
		{"alone", gossipFacts{alive: 1}.evaluate(), "ok no other member is alive"},
		{"blocked", gossipFacts{dialled: 3, alive: 3, unreachable: []error{errors.New("s2 gossip (timeout)")}}.evaluate(), "FAIL TCP from this machine does not reach s2 gossip (timeout)"},
		{"no UDP", gossipFacts{dialled: 3, alive: 3, udpSilence: time.Minute}.evaluate(), "warn TCP reaches 3 ports of other members, but none has answered the agent over UDP for 1m0s"},
		{"no UDP any more", gossipFacts{dialled: 3, alive: 3, udpAnswered: true, udpReplyAge: time.Minute, udpSilence: time.Minute}.evaluate(),
			"warn TCP reaches 3 ports of other members, but none has answered the agent over UDP for 1m0s"},
		{"a few lost replies", gossipFacts{dialled: 3, alive: 3, udpAnswered: true, udpReplyAge: 9 * time.Second}.evaluate(),
			"ok TCP reaches 3 ports of other members, and the last reply over UDP came 9s ago; gossip lag 0 (0 is best, 7 worst)"},
		{"young", gossipFacts{dialled: 1, alive: 2}.evaluate(), "ok TCP reaches 1 port of other members; gossip lag 0 (0 is best, 7 worst)"},
		{"slow", gossipFacts{dialled: 1, alive: 2, lag: 5, hasLag: true}.evaluate(), "warn TCP reaches 1 port of other members, but the agent falls behind: gossip lag 5 (0 is best, 7 worst)"},
	} {
		v.check(t)
	}
}

func TestEvaluateDatacenters(t *testing.T) {
	since := time.Date(2026, 12, 23, 16, 0, 0, 0, time.UTC)
	for _, v := range []findingsCase{
		{"none", evaluateDatacenters(nil), "ok no other is known"},
		{"in reach", evaluateDatacenters(map[string]api.OtherDatacenter{"us": {CopyAge: "2ms"}, "ap": {}}), "ok 2 others in reach: ap, us"},
		{"lost", evaluateDatacenters(map[string]api.OtherDatacenter{"us": {CopyAge: "1m5s", LostSince: &since}, "ap": {}, "eu": {LostSince: &since}}),
			"warn out of reach, so answers about it are stale: eu since 2026-12-23T16:00:00Z (there is no copy of its catalog); us since 2026-12-23T16:00:00Z (the copy of its catalog is 1m5s old)"},
	} {
		v.check(t)
	}
}

// The error texts come from real clusters with these mistakes.
func TestEvaluateConnections(t *testing.T) {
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
	ofJoin := func(text string, code stats.Code) []Finding {
		return connectionFacts{join: stats.Problem{Text: text, Code: code}, feed: stats.Problem{Text: none, Code: stats.Other}}.evaluate()
	}
	ofFeed := func(text string, code stats.Code, usesTLS bool) []Finding {
		return connectionFacts{feed: stats.Problem{Text: text, Code: code}, usesTLS: usesTLS}.evaluate()
	}

	for _, v := range []findingsCase{
		{"a code needs no known text", ofFeed("new words", stats.OtherServerName, true), "FAIL its domain or datacenter is not the one in the servers' certificates (new words)"},
		{"a code overrules the text", ofFeed(reset, stats.Other, false), "warn no server sends it the catalog: " + reset},
		{"well", connectionFacts{}.evaluate(), "ok no errors between this agent and the others"},
		{"key", ofJoin(key, stats.Code(gossip.OtherKey)), "FAIL it has not joined the others: the gossip keys differ (" + key + ")"},
		{"datacenter", ofJoin(dc, stats.OtherDatacenter), "FAIL its datacenter is not that of the agents in retry_join (" + dc + ")"},
		{"domain", ofFeed(domain, stats.OtherServerName, true), "FAIL its domain or datacenter is not the one in the servers' certificates (" + domain + ")"},
		{"no TLS here", ofFeed(reset, stats.CutOff, false), "FAIL the servers close its connections: it does not use TLS, and they require it (verify_incoming) (" + reset + ")"},
		{"no TLS there", ofFeed(plain, stats.HandshakeCutOff, true), "FAIL it uses TLS, and the servers do not (" + plain + ")"},
		{"a crash", ofFeed(reset, stats.CutOff, true), "warn no server sends it the catalog: " + reset},
		{"left behind", evaluateWrongDatacenter(away, "", none), "FAIL its datacenter is not that of the servers it knows (" + away + ")"},
		{"one left behind", evaluateWrongDatacenter("", away, ""), "warn an agent of another datacenter gossips with this one (" + away + ")"},
		{"down", ofJoin(down, stats.Other), "FAIL it has not joined the others: " + down},
	} {
		v.check(t)
	}
}

func TestUnreachableAddrs(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = gone.Close()
	got := unreachableAddrs(t.Context(), []address{{"a", l.Addr().String()}, {"b", gone.Addr().String()}, {"c", l.Addr().String()}})
	if len(got) != 1 || got[0].Error()[0] != 'b' || !isRefused(got[0]) {
		t.Errorf("%q", got)
	}
}

func TestWasMeasured(t *testing.T) {
	for name, tc := range map[string]struct {
		at   catalog.Coordinate
		want bool
	}{
		"no answer":    {catalog.Coordinate{Error: 1.5, Vec: []float64{0, 0}}, false},
		"even times":   {catalog.Coordinate{Error: 0.2, Vec: []float64{0, 0.001}}, true},
		"uneven times": {catalog.Coordinate{Error: 1.5, Vec: []float64{0, 0.001}}, true},
	} {
		if got := wasMeasured(&tc.at); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
