package divergence

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/consensus/gossip"
	"muster/consensus/leader"
)

func TestSameLineage(t *testing.T) {
	for _, tc := range []struct{ name, servers, own, want string }{
		{"one history", "a=1 b=1 c=1", "1", "a b c"},
		{"a new server has none yet", "a=1 b=1 c=0", "1", "a b c"},
		{"a cluster of one grows", "a=1 b=0 c=0", "", "a b c"},
		{"older servers do not tell", "a= b= c=", "", "a b c"},
		{"a stranger", "a=1 b=1 c=2", "1", "a b"},
		{"the stranger itself", "a=1 b=1 c=2", "2", "c"},
		{"an agent without data takes the larger group", "a=2 b=1 c=1 d=0", "", "b c d"},
		{"after a restore", "a=2 b=1 c=1", "9", "b c"},
		{"a tie is the same for all", "a=2 b=1", "", "b"},
		{"a stranger tells first", "a= b= c=2", "", "a b"},
		{"a stranger, while others are cut off", "a=1- b=1- c= d=2", "", "a b c"},
		{"all are dead", "a=1- b=1- c=2-", "", "a b"},
		{"only one without data is alive", "a=1- b=2- c=0", "", "a c"},
		{"recovered without those that died", "a=1- b=1- c=2", "", "c"},
		{"those that died are back", "a=1.withdrawn b=1.withdrawn c=2", "", "c"},
	} {
		if got := namesOf(SameLineage(parseServers(tc.servers), tc.own)); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestKeepLineage(t *testing.T) {
	for _, tc := range []struct{ name, servers, want string }{
		{"two survivors beside a larger cluster", "a=own.1 b=own.1 c=2 d=2 e=2 f=0", "a b f"},
		{"also while one of them is down", "a=own.1 b=own.1- c=2 d=2 e=2", "a b"},
		{"a single server binds no client", "a=own.1 b=2 c=2", "a b c"},
		{"nor do the lost servers of a recovered cluster", "a=own.1- b=own.1- c=2", "a b c"},
		{"also when they are back", "a=own.withdrawn b=own.withdrawn c=2", "a b c"},
	} {
		servers := parseServers(strings.ReplaceAll(tc.servers, "own", "bb000000"))
		if got := namesOf(KeepLineage(servers, catalog.Lineage{0xbb})); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

// parseServers reads words of the form NAME=LINEAGE. The lineage 0 means no data, and a "-" at the end a failed server.
func parseServers(text string) []gossip.Member {
	var servers []gossip.Member
	for _, words := range strings.Fields(text) {
		name, lineage, _ := strings.Cut(words, "=")
		lineage, failed := strings.CutSuffix(lineage, "-")
		lineage, empty := strings.CutSuffix(lineage, "0")
		m := gossip.Member{Name: name, Status: gossip.Alive, Tags: map[string]string{leader.TagLineage: lineage}}
		if !empty {
			m.Tags[leader.TagState] = "1"
		}
		if failed {
			m.Status = gossip.Failed
		}
		servers = append(servers, m)
	}
	return servers
}

func namesOf(servers []gossip.Member) string {
	var names []string
	for _, m := range servers {
		names = append(names, m.Name)
	}
	return strings.Join(names, " ")
}

func TestOutnumbered(t *testing.T) {
	const voters = 3
	own := catalog.Ancestry{Level: 1, Lineage: catalog.Lineage{0xbb}}
	own.Origins = []catalog.Origin{{Lineage: catalog.Lineage{0xaa}, Index: 9}}
	for _, tc := range []struct{ name, servers, want string }{
		{"a healthy cluster", "a=bb000000.1 b=bb000000.1 c=bb000000.1", ""},
		{"others have not taken a restore yet", "a=bb000000.1 b=aa000000.1 c=aa000000.1", ""},
		{"one stranger", "a=bb000000.1 b=cc000000.1", ""},
		{"three servers that ran alone", "a=bb000000.1 b=cc000000.1 c=dd000000.1", ""},
		{"we are the stranger", "a=bb000000.1 b=cc000000.1 c=cc000000.1", "b, c (history cc000000)"},
		{"a quorum counts its lost voter", "a=bb000000.1 b=bb000000.1 c=cc.1 d=cc.1 e=cc.1", ""},
		{"it yields to a larger cluster", "a=bb000000.1 b=bb000000.1 c=cc.1 d=cc.1 e=cc.1 f=cc.1", "c, d, e, f (history cc)"},
		{"mixed data in one cluster", "a=bb000000.1 b=bb000000.2 c=bb000000.2", ""},
		{"older servers do not tell", "a=bb000000.1 b= c=", ""},
	} {
		var members []gossip.Member
		for _, words := range strings.Fields(tc.servers) {
			name, lineage, _ := strings.Cut(words, "=")
			members = append(members, gossip.Member{Name: name, Server: true, Datacenter: "dc1", Status: gossip.Alive, Tags: map[string]string{leader.TagLineage: lineage}})
		}
		if got := outnumbered(members, "dc1", own, voters); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
