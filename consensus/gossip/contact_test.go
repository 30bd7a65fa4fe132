package gossip

import (
	"slices"
	"testing"
	"time"
)

func TestRaftHeartbeatsReplacePings(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	const late = time.Second
	for _, tc := range []struct {
		name string
		self string
		c    RaftContact
		want []string
	}{
		{"nothing is known", "a", RaftContact{}, []string{"b"}},
		{"the leader hears from all", "a", RaftContact{Leads: true, Heard: map[string]time.Time{"id-b": ago(0), "id-c": ago(contactFresh / 2)}}, nil},
		{"but from one", "a", RaftContact{Leads: true, Heard: map[string]time.Time{"id-b": ago(0), "id-c": ago(late)}}, []string{"c"}},
		{"and from one never", "a", RaftContact{Leads: true, Heard: map[string]time.Time{"id-c": ago(0)}}, []string{"b"}},
		{"a follower hears from the leader", "b", RaftContact{Heard: map[string]time.Time{"id-a": ago(0)}}, nil},
		{"and no longer", "b", RaftContact{Heard: map[string]time.Time{"id-a": ago(late)}}, []string{"c"}},
		{"which it looks after", "c", RaftContact{Heard: map[string]time.Time{"id-a": ago(late)}}, []string{"a"}},
		{"the leader is of a version that looks after nobody", "b", RaftContact{Heard: map[string]time.Time{"id-old": ago(0)}}, []string{"c", "old"}},
	} {
		b := newMemberTable(tc.self, retention{}, nil, nil)
		for _, name := range []string{"a", "b", "c"} {
			b.byName[name] = &entry{Member: Member{Name: name, ID: "id-" + name, Server: true, Level: pingRequestLevel, Status: Alive}, alive: true}
		}
		if slices.Contains(tc.want, "old") {
			b.byName["0"] = &entry{Member: Member{Name: "0", ID: "id-0", Level: 1, Status: Alive}, alive: true} // the first server watches it
			b.byName["old"] = &entry{Member: Member{Name: "old", ID: "id-old", Server: true, Level: 1, Status: Alive}, alive: true}
		}
		var got []string
		for _, w := range b.pingTargets(tc.c, now) {
			got = append(got, w.Name)
			if _, heard := tc.c.Heard[w.ID]; heard && w.Level >= pingRequestLevel && w.silent != late {
				t.Errorf("%s: %s is silent for %v, want %v", tc.name, w.Name, w.silent, late)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: %s pings %v, want %v", tc.name, tc.self, got, tc.want)
		}
	}
}

// The time of a server's last heartbeat is remembered for a while after raft forgets it.
func TestRaftContactIsRemembered(t *testing.T) {
	now := time.Now()
	var raft RaftContact
	p := &Pool{cfg: Config{Contact: func() RaftContact { return raft }}}
	raft.Heard = map[string]time.Time{"a": now}
	c := p.raftContact(RaftContact{}, now)
	raft.Heard = nil
	c = p.raftContact(c, now.Add(time.Second))
	if at := c.Heard["a"]; !at.Equal(now) {
		t.Errorf("a was heard at %v, want %v", at, now)
	}
	raft.Heard = map[string]time.Time{"b": now.Add(3 * time.Second)}
	c = p.raftContact(c, now.Add(3*time.Second))
	if _, known := c.Heard["a"]; known || len(c.Heard) != 1 {
		t.Errorf("heard %v, want b alone", c.Heard)
	}
}
