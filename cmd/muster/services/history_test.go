package services

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.FixedZone("", 3600))

func TestParseTime(t *testing.T) {
	for text, want := range map[string]string{
		"90m":                  "03-01 10:30:00",
		"7d":                   "02-22 12:00:00",
		"03:12:30":             "03-01 03:12:30.999",
		"03:12:30.25":          "03-01 03:12:30.25",
		"12:00":                "03-01 12:00:00.999",
		"23:59":                "02-28 23:59:00.999",
		"2026-02-01 03:12":     "02-01 03:12:00.999",
		"2026-02-01T03:12:00Z": "02-01 04:12:00.999",
		"yesterday":            "",
		"12":                   "",
		"25:00":                "",
		"":                     "",
	} {
		got := ""
		if when, ok := parseTime(text, noon, true); ok {
			got = when.In(noon.Location()).Format("01-02 15:04:05.999")
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestPrintHistory(t *testing.T) {
	at := noon.Add(-time.Hour).UTC()
	deploy := &api.HistoryAuthor{Accessor: "d1", Token: "deploy", Address: "10.0.0.8", Agent: "host3"}
	h := &api.History{Server: "s1", Begins: at.Add(-24 * time.Hour), Ends: noon.Add(-time.Minute), Events: []api.HistoryEvent{
		{Time: at, Kind: api.HistoryInstance, Action: api.ActionGap, Service: "web", Node: "host7", Name: "web-2", Count: 9, Detail: "older events are dropped"},
		{Time: at, Kind: api.HistoryInstance, Action: api.ActionLeftDNS, Service: "web", Node: "host3", Name: "a1", Detail: "maintenance \x1b[2J", By: deploy},
		{Time: at, Kind: api.HistoryService, Action: api.ActionOutage, Service: "web", Until: at.Add(41 * time.Second)},
		{Time: at, Kind: api.HistoryKey, Action: api.ActionDeleted, Name: "app/", Prefix: true, Count: 3, Detail: "recursively", By: &api.HistoryAuthor{Via: []string{"10.0.0.9"}}},
		{Time: at, Kind: api.HistoryNode, Action: api.ActionRegistered, Node: "host3", By: &api.HistoryAuthor{Accessor: "a", Agent: "host3"}},
		{Time: at, Kind: api.HistoryLeader, Action: api.ActionLost},
	}}
	want := `11:00:00  web-2 on host7     gap         older events are dropped (9)
11:00:00  a1 (web) on host3  left DNS    maintenance  [2J, by token deploy from 10.0.0.8 at host3
11:00:00  web                outage      no healthy instance for 41 s
11:00:00  keys app/*         deleted     3 keys, recursively, through 10.0.0.9
11:00:00  node host3         registered  by the agent on host3
11:00:00  leader             lost
`
	wantAdvice := `The history of s1 begins at 2026-02-28 11:00:00.
The history ends at 11:59:00: s1 has not heard from a leader since then.
`
	var got, advice strings.Builder
	printHistory(&got, &advice, h, client.HistoryFilter{}, noon)
	if advice.String() != wantAdvice {
		t.Errorf("advice:\n%s\nwant:\n%s", &advice, wantAdvice)
	}
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &got, want)
	}
}

func TestHistoryCommands(t *testing.T) {
	const (
		explain = "GET /v1/dns/explain?name=v1.web.service.consul"
		then    = "GET /v1/history/service/web?at=2020-01-02T03%3A12%3A30.999Z&span=999ms&tag=v1"
		why     = "why v1.web.service.consul -at 2020-01-02T03:12:30Z"
		parsed  = `200 {"Name": "v1.web.service.consul.", "Names": [{"Service": "web", "Tag": "v1"}]}`
	)
	at := time.Date(2020, 1, 2, 3, 12, 30, 0, time.UTC).Local().Format(time.DateTime)
	for _, e := range []consoletest.Example{
		{Args: why, Requests: explain + "\n" + then, Responses: map[string]string{explain: parsed, then: `200 {"Braked": true, "Doubts": ["a gap"], "Instances": [
			{"Node": "n1", "ID": "w1", "Status": "warning", "Verdict": "healthy", "Why": "slow", "Registration": {"Address": "192.0.2.1", "Port": 80, "Tags": ["V1"]}},
			{"Node": "n1", "ID": "w2", "Status": "passing", "Verdict": "not-selected", "Registration": {"Address": "192.0.2.2"}},
			{"Node": "n2", "ID": "w3", "Status": "maintenance", "Verdict": "maintenance", "Why": "kernel", "By": {"Accessor": "d1"}, "Registration": {"Address": "192.0.2.3", "Tags": ["v1"]}},
			{"Node": "n2", "ID": "w4", "Status": "unknown", "Why": "dropped"},
			{"Node": "n3", "ID": "w5", "Status": "critical", "Verdict": "brake", "Why": "refused", "Kept": true},
			{"Node": "n3", "ID": "w6", "Status": "deregistered", "Verdict": "deregistered"}]}`}, Stdout: `
v1.web.service.consul. at ` + at + `: 1 of 5 instances healthy, 1 kept in DNS by a guard
This is not certain: a gap.

     Instance  Node  Address    Port  Status        Tags  Why
in   w1        n1    192.0.2.1  80    warning       V1    slow
out  w2        n1    192.0.2.2        passing             lacks the tag "v1"
out  w3        n2    192.0.2.3        maintenance   v1    kernel, by token d1
?    w4        n2                     unknown             dropped
in   w5        n3                     critical            critical, kept by the brake; refused
out  w6        n3                     deregistered        deregistered

A brake kept the instances in DNS that failed together.
An agent whose dns_config.only_passing differs from the servers' may have answered differently.
`},
		{Args: why, Requests: explain + "\n" + then, Responses: map[string]string{explain: parsed, then: `200 {"OnlyPassing": true, "EmptyMs": 204, "Instances": [
			{"Node": "n1", "ID": "w1", "Status": "passing", "Verdict": "healthy", "OutMs": 204, "OutWhy": "refused"},
			{"Node": "n1", "ID": "w2", "Status": "warning", "Why": "slow", "Verdict": "not-passing", "OutMs": 999, "OutWhy": "slow"}]}`}, Stdout: `
v1.web.service.consul. at ` + at + `: no instance in DNS for 204 ms within this second; at its end 1 of 2 instances healthy

     Instance  Node  Status   Why
in   w1        n1    passing  out for 204 ms within this second: refused
out  w2        n1    warning  in warning, and only_passing is set; slow

The servers had only_passing set.
An agent whose dns_config.only_passing differs from the servers' may have answered differently.
`},
		{Args: why, Requests: explain + "\n" + then, Responses: map[string]string{explain: parsed, then: `200 {}`}, Stdout: "v1.web.service.consul. at " + at + ": 0 of 0 instances healthy\n", Code: 1},
		{Args: why, Requests: explain, Responses: map[string]string{explain: `200 {"Name": "n1.node.consul.", "Names": [{"Node": "n1"}]}`}, Stderr: "history -node NAME", Code: 1},
		{Args: "why web -at night", Stderr: `-at: "night" is no time`, Code: 2},
		{Args: "history web -key app/", Stderr: "-key cannot be combined", Code: 2},
		{Args: "history -key /app/", Requests: "GET /v1/history?key=app%2F&limit=200", Responses: map[string]string{"GET /v1/history?key=app%2F&limit=200": `200 {"Ends": "2999-01-01T00:00:00Z"}`}, Stderr: "No events match.\n"},
	} {
		t.Run(e.Args, func(t *testing.T) { e.Check(t, program) })
	}
}

func TestOnlyPassingIsMentionedOnlyForAWarning(t *testing.T) {
	for _, c := range []struct {
		was, is string
		want    bool
	}{
		{"passing", "critical", false},
		{"maintenance", "passing", false},
		{"passing", "warning", true},
		{"warning", "critical", true},
	} {
		event := api.HistoryEvent{Kind: api.HistoryInstance, Action: api.ActionLeftDNS, Status: c.is, Was: &api.HistoryState{Status: c.was}}

		var advice strings.Builder
		printHistory(io.Discard, &advice, &api.History{Events: []api.HistoryEvent{event}}, client.HistoryFilter{}, noon)
		if got := strings.Contains(advice.String(), onlyPassingNote); got != c.want {
			t.Errorf("history, from %s to %s: the note appears: %t", c.was, c.is, got)
		}

		past := &api.PastService{Instances: []api.PastInstance{{HistoryState: api.HistoryState{Status: c.is}}}}
		if got := slices.Contains(pastNotes(past), onlyPassingNote); got != (c.is == "warning") {
			t.Errorf("why -at, with an instance in %s: the note appears: %t", c.is, got)
		}
	}
}
