package doctor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/consensus/gossip"
)

func member(name string, status api.MemberStatus, build string) api.AgentMember {
	m := api.AgentMember{Name: name, Status: int(status), Tags: map[string]string{"build": build, "role": "node"}}
	if name[0] == 's' {
		m.Tags["role"] = "consul"
	}
	return m
}

// server is a member that is alive and tells the history of its data.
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

func TestJudgeMembers(t *testing.T) {
	const alive, failed, left = api.MemberAlive, api.MemberFailed, api.MemberLeft
	for _, v := range []verdict{
		{"well", judgeMembers([]api.AgentMember{member("s1", alive, "1"), member("c1", alive, "1"), member("c2", left, "1")}, nil), "ok 2 alive, 1 server among them"},
		{"one history", judgeHistories([]api.AgentMember{server("s1", "1.a"), server("s2", "1.a"), server("new", "")}), "ok all servers have the same history"},
		{"a stranger", judgeHistories([]api.AgentMember{server("s3", "2.b"), server("s1", "1.a"), server("s2", "1.a")}), "FAIL servers hold different data: s1, s2 (1.a), but s3 (2.b)"},
		{"forgotten in the change to TLS", judgeMembers([]api.AgentMember{tagged(member("s1", alive, "1"), "tls", "1"), tagged(member("c1", alive, "1"), "no-server", "1"), member("c2", alive, "0")}, nil),
			"warn alive, but without a connection to any server, so the health of their services is unknown: c1\n" +
				"warn some agents use TLS to reach servers, these do not: c1"},
		{"half way to TLS", judgeMembers([]api.AgentMember{tagged(member("s1", alive, "1"), "tls", "1"), member("c1", alive, "1"), member("c2", alive, "0")}, nil),
			"warn some agents use TLS to reach servers, these do not: c1"},
		{"one of two failed ones answers", judgeMembers([]api.AgentMember{member("s1", alive, "1"), member("s2", failed, "1"), member("s3", failed, "1")}, []string{"s3"}),
			"FAIL s3: gossip fails, although an agent there answers over TCP\nwarn 1 of 3 failed: s2"},
		{"without a key", judgeMembers([]api.AgentMember{member("s1", alive, "1"), tagged(member("c1", failed, "1"), api.TagMismatch, string(gossip.NoKeyThere))}, []string{"c1"}),
			"FAIL c1: gossip fails, although the agent there runs: the other agent has no gossip key, and this one encrypts"},
		{"two failed", judgeMembers([]api.AgentMember{member("s1", alive, "1"), member("s3", failed, "1"), member("s2", failed, "1")}, nil), "warn 2 of 3 failed: s2, s3"},
	} {
		v.try(t)
	}
}

func TestJudgeVersions(t *testing.T) {
	const alive, failed = api.MemberAlive, api.MemberFailed
	same := []api.AgentMember{member("s1", alive, "1"), member("s2", alive, "1"), member("s3", failed, "0")}
	for _, v := range []verdict{
		{"same", judgeVersions(same, "1", "1"), "ok all members are 1"},
		{"new program in place", judgeVersions(same, "1", "2"), "warn the agent is 1, this program is 2"},
		{"half way", judgeVersions(append(same, member("c1", alive, "2")), "1", "1"), "warn members run different versions: 1 on s1, s2, 2 on c1"},
	} {
		v.try(t)
	}
}

func TestJudgeQuorum(t *testing.T) {
	server := func(name string, healthy, voter bool, index uint64) api.AutopilotServerHealth {
		return api.AutopilotServerHealth{Name: name, Healthy: healthy, Voter: voter, LastIndex: index, SerfStatus: "alive", LastContact: "12.3456ms"}
	}
	of := func(spare int, servers ...api.AutopilotServerHealth) quorumFacts {
		return quorumFacts{leader: "10.0.0.1:8300", health: &api.AutopilotHealth{FailureTolerance: spare, Servers: servers}}
	}
	ill := server("s3", false, true, 5)
	ill.SerfStatus, ill.LastContact = "failed", "-1ns"
	slow := server("s3", true, true, 9)
	slow.SlowDisk = "400ms"
	dev := of(0, server("s1", true, true, 9))
	dev.dev = true
	const state = " with a vote, none may fail, the leader is 10.0.0.1:8300"
	for _, v := range []verdict{
		{"three", of(1, server("s1", true, true, 9), server("s2", true, true, 9), server("s3", true, true, 7)).judge(),
			"ok 3 servers with a vote, 1 may fail, the leader is 10.0.0.1:8300; the slowest is 2 entries behind"},
		{"slow disk", of(1, server("s1", true, true, 9), slow).judgeDisks(), "warn slow disk: s3 (a write takes 400ms)"},
		{"two ill", of(0, server("s1", true, true, 9), server("s2", false, true, 9), ill).judge(), "FAIL 3 servers" + state + "; not healthy: s2 (alive, last heard 12ms ago), s3 (failed)"},
		{"one joins", of(0, server("s1", true, true, 9), server("s2", true, true, 9), server("s3", true, false, 9)).judge(), "warn 2 servers" + state + "; without a vote yet: s3"},
		{"one", of(0, server("s1", true, true, 9)).judge(), "warn 1 server" + state},
		{"one for trying things out", dev.judge(), "ok 1 server" + state},
		{"two", of(0, server("s1", true, true, 9), server("s2", true, true, 9)).judge(), "warn 2 servers" + state},
		{"no leader", quorumFacts{expect: 1}.judge(), "FAIL there is no leader: writes fail"},
		{"waits for others", quorumFacts{expect: 3}.judge(), "FAIL there is no leader (bootstrap_expect is 3)"},
		{"leader out of reach", quorumFacts{leader: "10.0.0.1:8300", healthErr: errors.New("timeout")}.judge(),
			"FAIL the leader, 10.0.0.1:8300, does not report the servers' health: timeout"},
		{"full disk", quorumFacts{full: "this server cannot write to its disk until /d has room"}.judge(), "FAIL this server cannot write to its disk until /d has room"},
		{"disk", quorumFacts{leader: "10.0.0.1:8300", stalled: true}.judge(), "FAIL this server's disk does not answer, so the server has withdrawn from the cluster"},
		{"stopped", quorumFacts{failure: "log: EIO"}.judge(), "FAIL this server has stopped: log: EIO"},
	} {
		v.try(t)
	}
}

func TestJudgeCatalog(t *testing.T) {
	for _, v := range []verdict{
		{"server", catalogFacts{ready: true, index: "9", age: "12ms"}.judge(), "ok index 9, current 12ms ago"},
		{"client", catalogFacts{ready: true, index: "9", age: "12ms", server: "10.0.0.1:8300"}.judge(), "ok index 9, current 12ms ago, updated by 10.0.0.1:8300"},
		{"empty", catalogFacts{age: "0s"}.judge(), "FAIL not loaded yet: DNS answers SERVFAIL"},
		{"kept", catalogFacts{ready: true, index: "9", age: "1h0m0s", fromDisk: true}.judge(),
			"warn answers come from the copy on disk, index 9: no server has updated this client since it started"},
		{"cut off", catalogFacts{ready: true, index: "9", age: "31.2s"}.judge(), "warn index 9, last current 31s ago: answers are stale"},
	} {
		v.try(t)
	}
}

func TestJudgeGossip(t *testing.T) {
	for _, v := range []verdict{
		{"well", gossipFacts{asked: 3, alive: 3, measured: true, met: true, uptime: time.Hour}.judge(), "ok TCP reaches 3 ports of other members, and UDP works, strain 0 of 7"},
		{"alone", gossipFacts{alive: 1, unmet: true, uptime: time.Hour}.judge(), "ok no other member is alive"},
		{"blocked", gossipFacts{asked: 3, alive: 3, closed: []string{"s2 gossip (timeout)"}}.judge(), "FAIL TCP from this machine does not reach s2 gossip (timeout)"},
		{"no UDP", gossipFacts{asked: 3, alive: 3, unmet: true, uptime: time.Hour}.judge(), "warn TCP reaches 3 ports of other members, but none has ever answered the agent over UDP"},
		{"young", gossipFacts{asked: 1, alive: 2, unmet: true, uptime: time.Second}.judge(), "ok TCP reaches 1 port of other members, strain 0 of 7"},
		{"slow", gossipFacts{asked: 1, alive: 2, strain: 5, measured: true}.judge(), "warn TCP reaches 1 port of other members, but the agent falls behind: strain 5 of 7"},
	} {
		v.try(t)
	}
}

func TestJudgeEncryption(t *testing.T) {
	of := func(steps ...string) []Finding {
		var members []api.AgentMember
		for i, step := range steps {
			members = append(members, tagged(member(fmt.Sprintf("s%d", i+1), api.MemberAlive, "1"), api.TagEncryption, step))
		}
		return judgeEncryption(members)
	}
	const left = "warn gossip is not fully encrypted "
	for _, v := range []verdict{
		{"plain", of("off", "", "off"), ""},
		{"encrypted", of("required", "", "required"), ""},
		{"old release", of("accepted", "", "off"), left + "(step 1 of 3): there is an older release on s2"},
		{"without a key", of("accepted", "off", "off"), left + "(step 1 of 3): there is no key on s2, s3"},
		{"keys for all", of("accepted", "accepted", "sent"), left + "(step 2 of 3): plain text is sent by s1, s2"},
		{"all encrypt", of("sent", "required"), left + "(step 3 of 3): plain text is accepted by s1"},
	} {
		v.try(t)
	}
}

func TestJudgeDatacenters(t *testing.T) {
	since := time.Date(2026, 12, 23, 16, 0, 0, 0, time.UTC)
	for _, v := range []verdict{
		{"none", judgeDatacenters(nil), "ok no other is known"},
		{"in reach", judgeDatacenters(map[string]api.OtherDatacenter{"us": {CopyAge: "2ms"}, "ap": {}}), "ok 2 others in reach: ap, us"},
		{"lost", judgeDatacenters(map[string]api.OtherDatacenter{"us": {CopyAge: "1m5s", LostSince: &since}, "ap": {}, "eu": {LostSince: &since}}),
			"warn out of reach, so answers about it are stale: eu since 2026-12-23T16:00:00Z (there is no copy of its catalog); us since 2026-12-23T16:00:00Z (the copy of its catalog is 1m5s old)"},
	} {
		v.try(t)
	}
}

func TestJudgeKeyring(t *testing.T) {
	const old, new = "b2xkb2xkb2xkb2xkb2xkbw==", "bmV3bmV3bmV3bmV3bmV3bg=="
	ring := func(primary map[string]int, keys map[string]int) api.Keyring {
		return api.Keyring{NumNodes: 4, Keys: keys, PrimaryKeys: primary}
	}
	silent := ring(map[string]int{old: 3}, map[string]int{old: 3})
	silent.WAN, silent.Messages = true, map[string]string{"s4": "timeout"}
	odd, half := ring(map[string]int{old: 3}, map[string]int{old: 3}), ring(map[string]int{old: 3}, map[string]int{old: 3})
	odd.Messages, half.Messages = map[string]string{"s4": string(gossip.OtherKey)}, map[string]string{"s4": gossip.ErrNotEncrypted.Error()}
	lost := api.Keyring{Datacenter: "dc2", NumNodes: 1, Messages: map[string]string{"s1.dc2": "no server is known"}}
	of := func(dc, primary string) api.Keyring {
		return api.Keyring{Datacenter: dc, NumNodes: 1, PrimaryKeys: map[string]int{primary: 1}}
	}
	for _, v := range []verdict{
		{"another key", judgeRing(odd, ""), "FAIL LAN: s4 and this agent have different gossip keys: they will not understand each other once gossip is encrypted"},
		{"no key yet", judgeRing(half, ""), ""},
		{"same", judgeRing(ring(map[string]int{old: 4}, map[string]int{old: 4}), ""), "ok LAN: 4 members, the same key on all"},
		{"differ", judgeRing(ring(map[string]int{old: 3, new: 1}, map[string]int{old: 4, new: 4}), ""), "FAIL LAN: members encrypt with 2 different keys"},
		{"half way", judgeRing(ring(map[string]int{old: 4}, map[string]int{old: 4, new: 2}), ""), "warn LAN: not every key is on every member: one is on 2 of 4"},
		{"left over", judgeRing(ring(map[string]int{new: 4}, map[string]int{old: 4, new: 4}), ""), "warn LAN: 2 keys are installed"},
		{"silent", judgeRing(silent, ""), "warn WAN: 1 of 4 members do not report their keys: s4"},
		{"a lost datacenter", judgeRing(lost, "dc1"), "warn LAN of dc2: no member reports its keys: no server is known"},
		{"datacenters differ", judgeRings([]api.Keyring{of("dc1", new), lost, of("dc3", old), of("dc4", new)}), "FAIL datacenters encrypt with different keys: LAN of dc1, LAN of dc4 against LAN of dc3"},
		{"datacenters agree", judgeRings([]api.Keyring{of("dc3", old), lost, of("dc4", old)}), ""},
		{"filed", judgeFiled([]byte("newnewnewnewnewn"), []api.Keyring{ring(map[string]int{new: 4}, nil)}), ""},
		{"filed and forgotten", judgeFiled([]byte("oldoldoldoldoldo"), []api.Keyring{ring(map[string]int{new: 4}, nil)}), "warn the key in the files is not the one that members use"},
		{"not filed", judgeFiled(nil, []api.Keyring{ring(map[string]int{new: 4}, nil)}), ""},
		{"plain", judgePlain("10.0.0.1"), "warn gossip is not encrypted: anyone who can reach port 8301 can join as a server"},
		{"plain at home", judgePlain("127.0.0.1"), "ok gossip is not encrypted, but does not leave this machine"},
	} {
		v.try(t)
		for _, f := range v.found {
			if text := fmt.Sprint(f); strings.Contains(text, old) || strings.Contains(text, new) {
				t.Errorf("%s shows a key: %s", v.name, text)
			}
		}
	}
}
