package run

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
)

func TestMatchingNodes(t *testing.T) {
	fake := consoletest.NewAgent(t, map[string]string{
		"GET /v1/health/state/passing?filter=CheckID+%3D%3D+%22serfHealth%22": `200 [{"Node": "web2"}, {"Node": "web1"}, {"Node": "db1"}]`,

		"GET /v1/catalog/services": `200 {"web": [], "db": []}`,
		"GET /v1/health/service/web": `200 [
			{"Node": {"Node": "web1"}, "Service": {"Service": "web", "Tags": ["canary"]}},
			{"Node": {"Node": "web2"}, "Service": {"Service": "web"}},
			{"Node": {"Node": "failed"}, "Service": {"Service": "web"}}]`,
	})
	agent, err := client.New(client.Config{Addr: fake.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	for _, tt := range []struct {
		filters catalog.Event
		want    string
	}{
		{catalog.Event{}, "db1 web1 web2"},
		{catalog.Event{NodeFilter: "1$"}, "db1 web1"},
		{catalog.Event{ServiceFilter: "^w"}, "web1 web2"},
		{catalog.Event{ServiceFilter: "web", TagFilter: "can"}, "web1"},
	} {
		names, err := matchingNodes(t.Context(), agent, &tt.filters)
		if got := strings.Join(names, " "); err != nil || got != tt.want {
			t.Errorf("%+v: got %q and %v, want %q", tt.filters, got, err, tt.want)
		}
	}
}

func TestAtMostTenAbsentNodesAreNamed(t *testing.T) {
	for names, want := range map[string]string{
		"abcdefghij":   "a, b, c, d, e, f, g, h, i, j",
		"abcdefghijkl": "a, b, c, d, e, f, g, h, i, j and 2 more",
	} {
		if got := firstNames(strings.Split(names, "")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
