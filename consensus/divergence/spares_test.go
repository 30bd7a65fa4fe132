package divergence

import (
	"strings"
	"testing"

	"muster/consensus/leader"
)

func TestSpares(t *testing.T) {
	// The servers a and b are the chosen ones. The lineage "2<1" has branched from the lineage 1.
	for _, tc := range []struct{ name, servers, want string }{
		{"a recovered server", "a=1.x b=1.x c=2.x<1", "c"},
		{"a failed server with the same data", "a=1.x b=1.x c=1.x-", "c"},
		{"no server of another cluster", "a=1.x b=1.x c=2.x d=3.x<2", ""},
		{"no server that the recovery has left behind", "a=2.x<1 b=2.x<1 c=1.x", ""},
		{"no withdrawn server", "a=1.x b=1.x c=2.withdrawn<1", ""},
		{"nobody beside servers without data", "a=0 b=0 c=2.x d=0-", ""},
	} {
		servers := parseServers(tc.servers)
		for i, m := range servers {
			servers[i].ID = m.Name
			m.Tags[leader.TagLineage], m.Tags[tagOrigin], _ = strings.Cut(m.Tags[leader.TagLineage], "<")
		}

		if got := namesOf(Spares(servers, servers[:2])); got != tc.want {
			t.Errorf("%s: the spares are %q, want %q", tc.name, got, tc.want)
		}
	}
}
