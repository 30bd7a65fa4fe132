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
		{checkRoom, stats{"fullest": "1048576"}, OK, "the largest service takes 1 MiB, and has no limit until the cluster's level rises"},
		{checkRoom, stats{"room": "67108864", "fullest": "1048576"}, OK, "the largest service takes 1 MiB of 64 MiB"},
		{
			checkRoom, stats{"room": "67108864", "fullest": "50331648", "fullest_service": "web"},
			Warn, `the largest service, "web", takes 48 MiB of 64 MiB`,
		},
		{
			checkRoom, stats{"room": "67108864", "fullest": "50331648", "fullest_node": "n1"},
			Warn, `no service is as large as the own checks of node "n1", which take 48 MiB of 64 MiB`,
		},
		{
			checkRoom, stats{"room": "67108864", "no room for service a": "it is full", "no room for service b": "it is full"},
			Fail, "the servers have no room for service a, service b: it is full",
		},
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
