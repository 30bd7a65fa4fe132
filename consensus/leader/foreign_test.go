package leader

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

func TestForeignServerStaysOutOfRaft(t *testing.T) {
	state := state.New()
	first, now := catalog.Lineage{0xaa}, catalog.Lineage{0xbb}
	for i, c := range []command.Command{&command.SetLineage{Lineage: first}, &command.SetLevel{Level: 1, Lineage: first}} {
		if _, err := state.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	if err := state.Continue(100, state.Snapshot().History().Branch(now, 2)); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, history, peers string
		added                bool
	}{
		{"empty", "", "", true},
		{"missed a restore", "aa000000.1234", "", true},
		{"same history", "bb000000.1234", "", true},
		{"another cluster", "cc000000.1234", "", false},
		{"a cluster of one that does not know its history yet", "?", "id-s4", false},
		{"removed from this cluster before it had a history", "?", "id-s1 id-s4", true},
	} {
		m := member(t, "s4 server", time.Now())
		m.Level, m.Tags = catalog.Level, map[string]string{TagHistory: tc.history, TagPeers: tc.peers}
		s := &clusterState{datacenter: "dc1", self: "id-s1", servers: []consensus.Server{{ID: "id-s1", Address: "1", Voter: true}}, catalog: state.Snapshot(), members: []gossip.Member{m}, now: time.Now()}
		var d plan
		s.planRaft(&d)
		if added := len(d.put) == 1; added != tc.added || (len(d.foreign) == 1) == tc.added {
			t.Errorf("%s: deeds %+v", tc.name, d)
		}
	}
}
