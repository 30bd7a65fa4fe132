package services

import (
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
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
	want := `The history begins at 2026-02-28 11:00:00.
11:00:00  web-2 on host7     gap         older events are dropped (9)
11:00:00  a1 (web) on host3  left DNS    maintenance  [2J, by token deploy from 10.0.0.8 at host3
11:00:00  web                outage      no healthy instance for 41 s
11:00:00  keys app/*         deleted     3 keys, recursively, through 10.0.0.9
11:00:00  node host3         registered  by the agent on host3
11:00:00  leader             lost
The history ends at 11:59:00: s1 has not heard from a leader since then.
`
	var got strings.Builder
	if printHistory(&got, h, client.HistoryFilter{}, noon); got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &got, want)
	}
}
