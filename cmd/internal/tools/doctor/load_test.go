package doctor

import (
	"context"
	"testing"

	"muster/catalog/api"
)

func TestLoad(t *testing.T) {
	type stats = map[string]string
	for _, row := range []struct {
		check func(context.Context, *agentInfo) []Finding
		stats stats
		level Level
		text  string
	}{
		{checkStorage, stats{}, Skip, "no server states a limit"},
		{checkStorage, stats{"limit": "104857600", "services": "0"}, OK, "services take 0 MiB of 100 MiB"},
		{checkStorage, stats{"limit": "104857600", "services": "0", "keys": "83886080"}, Warn, "keys take 80 MiB of 100 MiB"},
		{checkStorage, stats{"limit": "104857600", "services": "104857600", "keys": "0"}, Fail, "services take 100 MiB of 100 MiB, so more are refused"},
		{checkCallers, stats{"refused": "0"}, OK, "none is heavy"},
		{checkCallers, stats{"refused": "0", "1": "a", "2": "b"}, OK, "the heaviest: a; b"},
		{checkCallers, stats{"refused": "3", "1": "a"}, Warn, "requests were refused. The heaviest: a"},
	} {
		got := row.check(t.Context(), &agentInfo{self: &api.AgentSelf{Stats: map[string]stats{"storage": row.stats, "callers": row.stats}}})
		if len(got) != 1 || got[0].Level != row.level || got[0].Text != row.text {
			t.Errorf("%v: %+v", row.stats, got)
		}
	}
}
