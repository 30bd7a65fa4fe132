package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/consensus/gossip"
)

func TestAServerOfAnotherClusterGetsNoKey(t *testing.T) {
	rebuilt := member("s1", api.MemberFailed, "1")
	rebuilt.Tags[api.TagMismatch] = string(gossip.OtherKey)
	members := []api.AgentMember{member("s2", api.MemberAlive, "1"), rebuilt}

	for _, c := range []struct{ name, ca, want, never string }{
		{"another CA", "foreign", "it belongs to another cluster", "set encrypt"},
		{"only an old key", "", "set encrypt", "it belongs to another cluster"},
	} {
		marked := markOtherClusters(t.Context(), members, func(context.Context, []string) []string { return []string{c.ca} })
		if got := fmt.Sprint(evaluateMembers(marked, nil)); !strings.Contains(got, c.want) || strings.Contains(got, c.never) {
			t.Errorf("%s: %s, want %q without %q", c.name, got, c.want, c.never)
		}
	}
}

func TestAnOnlyServerNoticesItsFormerCluster(t *testing.T) {
	for _, c := range []struct {
		name, members   string
		lan, wan, warns bool
	}{
		{name: "nobody calls", members: "s1"},
		{name: "strangers call", members: "s1", lan: true, warns: true},
		{name: "a client may have an old key", members: "s1 c1", lan: true},
		{name: "other servers call", members: "s1 c1", wan: true, warns: true},
		{name: "it has peers", members: "s1 s2", lan: true, wan: true},
	} {
		var members []api.AgentMember
		for name := range strings.FieldsSeq(c.members) {
			members = append(members, member(name, api.MemberAlive, "1"))
		}
		if got := evaluateFormerCluster(members, c.lan, c.wan); (got != nil) != c.warns {
			t.Errorf("%s: %v, want a warning: %t", c.name, got, c.warns)
		}
	}
}
