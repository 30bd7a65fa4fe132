package doctor

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/stats"
)

func TestEvaluateQuorum(t *testing.T) {
	server := func(name string, healthy, voter bool, index uint64) api.AutopilotServerHealth {
		return api.AutopilotServerHealth{Name: name, Healthy: healthy, Voter: voter, LastIndex: index, SerfStatus: "alive", LastContact: "12.3456ms"}
	}
	of := func(spare int, servers ...api.AutopilotServerHealth) quorumFacts {
		return quorumFacts{leader: "10.0.0.1:8300", health: &api.AutopilotHealth{FailureTolerance: spare, Servers: servers}}
	}
	unhealthy := server("s3", false, true, 5)
	unhealthy.SerfStatus, unhealthy.LastContact = "failed", "-1ns"
	slow := server("s3", true, true, 9)
	slow.SlowDisk = "400ms"
	dev := of(0, server("s1", true, true, 9))
	dev.dev = true
	const state = " with a vote, none may fail, the leader is 10.0.0.1:8300"
	for _, v := range []findingsCase{
		{"three", of(1, server("s1", true, true, 9), server("s2", true, true, 9), server("s3", true, true, 7)).evaluate(),
			"ok 3 servers with a vote, 1 may fail, the leader is 10.0.0.1:8300; the slowest is 2 entries behind"},
		{"slow disk", of(1, server("s1", true, true, 9), slow).evaluateDisks(), "warn slow disk: s3 (a write takes 400ms)"},
		{"two ill", of(0, server("s1", true, true, 9), server("s2", false, true, 9), unhealthy).evaluate(), "FAIL 3 servers" + state + "; not healthy: s2 (alive, last heard 12ms ago), s3 (failed)"},
		{"one joins", of(0, server("s1", true, true, 9), server("s2", true, true, 9), server("s3", true, false, 9)).evaluate(), "warn 2 servers" + state + "; without a vote yet: s3"},
		{"one", of(0, server("s1", true, true, 9)).evaluate(), "warn 1 server" + state},
		{"one for trying things out", dev.evaluate(), "ok 1 server" + state},
		{"two", of(0, server("s1", true, true, 9), server("s2", true, true, 9)).evaluate(), "warn 2 servers" + state},
		{"no leader", quorumFacts{}.evaluate(), "FAIL there is no leader: writes fail"},
		{"leader out of reach", quorumFacts{leader: "10.0.0.1:8300", healthErr: errors.New("timeout")}.evaluate(),
			"FAIL the leader, 10.0.0.1:8300, does not report the servers' health: timeout"},
		{"full disk", quorumFacts{full: "this server cannot write to its disk until /d has room"}.evaluate(), "FAIL this server cannot write to its disk until /d has room"},
		{"disk", quorumFacts{leader: "10.0.0.1:8300", stalled: true}.evaluate(), "FAIL this server's disk does not answer, so the server has disconnected from the others"},
		{"stopped", quorumFacts{failure: "log: EIO"}.evaluate(), "FAIL this server has stopped: log: EIO"},
	} {
		v.check(t)
	}
}

func TestEvaluateCopies(t *testing.T) {
	for _, tc := range []struct {
		stats map[string]string
		level Level
		says  string
	}{
		{nil, Skip, "does not compare"},
		{map[string]string{"copies": "0", "withdrawn": "false"}, OK, "no difference"},
		{map[string]string{"withdrawn": "true", "server": "this server has withdrawn"}, Fail, "may hold acknowledged writes"},
		{map[string]string{"withdrawn": "false", "server": "its data differs from that of s2"}, Fail, "muster kv export -stale"},
		{map[string]string{"copy": "dc1: the server has other rows at index 7"}, Fail, "index 7"},
		{map[string]string{"copies": "2", "last_copy": "dc2", "last_copy_age": "5m0s"}, Warn, "dc2 differed"},
		{map[string]string{"copies": "2", "last_copy": "dc2", "last_copy_age": "5h0m0s"}, OK, "no difference"},
	} {
		if got := evaluateCopies(stats.Values{"differences": tc.stats})[0]; got.Level != tc.level || !strings.Contains(got.String(), tc.says) {
			t.Errorf("%v: %s %v", tc.stats, got.Level, got)
		}
	}
}

func TestEvaluateSnapshots(t *testing.T) {
	now := time.Now()
	keeper := snapshotFacts{server: true, isLeader: true, interval: time.Hour, dir: "/s", newest: now.Add(-30 * time.Minute)}
	old, still, first, follower, away := keeper, keeper, keeper, keeper, keeper
	away.remote, away.newest = true, time.Time{}
	old.newest = now.Add(-5 * time.Hour)
	still.newest, still.current = old.newest, true
	first.newest = time.Time{}
	follower.isLeader = false
	for _, v := range []findingsCase{
		{"well", keeper.evaluate(now), "ok the newest is 30m0s old"},
		{"late", old.evaluate(now), "warn the newest here is 5h0m0s old, although the leader should make one every 1h0m0s"},
		{"nothing new", still.evaluate(now), "ok the newest is 5h0m0s old, and nothing has changed since"},
		{"first", first.evaluate(now), "warn there is none in /s yet"},
		{"follower", follower.evaluate(now), "skip the leader makes them, and this agent is not known to be the leader"},
		{"away", away.evaluate(now), "skip they are on another machine, in /s"},
		{"none", snapshotFacts{server: true}.evaluate(now), "warn the servers make none automatically"},
		{"client", snapshotFacts{}.evaluate(now), "skip servers make them"},
		{"dev", snapshotFacts{server: true, dev: true}.evaluate(now), "skip everything is kept in memory"},
		{"locked", snapshotFacts{server: true, isLeader: true, interval: time.Hour, err: os.ErrPermission}.evaluate(now), "skip this user may not use their directory: run doctor with sudo to check it"},
	} {
		v.check(t)
	}
}
