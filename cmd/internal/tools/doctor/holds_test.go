package doctor

import (
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestHoldsOfRevokedHosts(t *testing.T) {
	found := evaluateHolds([]api.Hold{
		{ID: "zone=a", Selection: api.Selection{Zone: "a"}},
		{ID: "service=db", Selection: api.Selection{Service: "db"}, Host: "db1"},
		{ID: "service=web", Selection: api.Selection{Service: "web"}, Host: "web1", HostRevoked: true},
	})
	const want = "the hold on service=web was set by web1, which is revoked. With a management token, `muster maint -disable -service-name web` lifts it"
	if len(found) != 1 || found[0].Level != Warn || !strings.Contains(found[0].String(), want) {
		t.Errorf("%v", found)
	}
}

func TestLiftArgumentsStayText(t *testing.T) {
	got := LiftArguments(api.Selection{Node: "n1", Service: "$(id)", Tag: "it's", NodeMeta: map[string]string{"b": "r 1", "a": ""}, Region: "eu", Zone: "a;b"})
	const want = `maint -disable -node n1 -service-name '$(id)' -tag 'it'\''s' -node-meta a= -node-meta 'b=r 1' -region eu -zone 'a;b'`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
