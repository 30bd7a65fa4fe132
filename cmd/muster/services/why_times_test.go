package services

import (
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
)

func TestChecksGetTimesFromTheHistory(t *testing.T) {
	// An event's index is also its minute.
	event := func(index uint64, id, was, is string) api.HistoryEvent {
		return api.HistoryEvent{
			Kind: api.HistoryInstance, Node: "n1", Name: id, Index: index, Time: time.Unix(int64(index)*60, 0),
			Status: is, Was: &api.HistoryState{Status: was},
		}
	}
	failed := event(10, "web", "passing", "critical")
	for _, tt := range []struct {
		name    string
		failing []uint64 // the indexes of the checks
		events  []api.HistoryEvent
		want    string
	}{
		{"it failed", []uint64{10}, []api.HistoryEvent{failed, event(11, "other", "passing", "critical")}, "00:10"},
		{"its output has changed since", []uint64{20}, []api.HistoryEvent{failed}, "00:10"},
		{"its tags have changed since", []uint64{10}, []api.HistoryEvent{failed, event(15, "web", "critical", "critical")}, "00:15 or before"},
		{"a second check failed later", []uint64{10, 20}, []api.HistoryEvent{failed}, "00:10 or before, unknown"},
		{"the history has another status", []uint64{10}, []api.HistoryEvent{failed, event(15, "web", "critical", "passing")}, "unknown"},
		{"later events are missing", []uint64{20}, []api.HistoryEvent{failed, {Action: api.ActionGap}}, "unknown"},
		{"the history is empty", []uint64{10}, nil, "unknown"},
	} {
		c := api.ExplainedInstance{Node: "N1", ID: "web", Status: "critical"}
		for _, index := range tt.failing {
			c.Checks = append(c.Checks, api.ExplainedCheck{Against: true, ModifyIndex: index})
		}
		dateChecks(&c, tt.events)
		var got []string
		for _, check := range c.Checks {
			switch {
			case check.Since == nil:
				got = append(got, "unknown")
			case check.OrBefore:
				got = append(got, check.Since.UTC().Format("15:04 or before"))
			default:
				got = append(got, check.Since.UTC().Format("15:04"))
			}
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%s: %q, want %s", tt.name, got, tt.want)
		}
	}
}
