package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

func TestForeignServerStaysOutOfRaft(t *testing.T) {
	state := state.New()
	first, now := catalog.Lineage{0xaa}, catalog.Lineage{0xbb}
	for i, c := range []command.Command{&command.SetLineage{Lineage: first}, &command.SetLevel{Level: 1, Lineage: first}} {
		if _, err := state.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	if err := state.Continue(100, state.Snapshot().Ancestry().Branch(now, 2)); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, lineage string
		added         bool
	}{
		{"empty", "", true},
		{"missed a restore", "aa000000.1234", true},
		{"same history", "bb000000.1234", true},
		{"another cluster", "cc000000.1234", false},
		{"data of the first release, which has no history", "?", false},
	} {
		m := member(t, "s4 server", time.Now())
		m.Tags = map[string]string{TagLineage: tc.lineage}
		s := &clusterState{datacenter: "dc1", self: "id-s1", servers: []consensus.Server{{ID: "id-s1", Address: "1", Voter: true}}, catalog: state.Snapshot(), members: []gossip.Member{m}, now: time.Now()}
		var d plan
		s.planRaft(&d)
		if added := len(d.put) == 1; added != tc.added || (len(d.foreign) == 1) == tc.added {
			t.Errorf("%s: deeds %+v", tc.name, d)
		}
	}
}

// Each letter of servers is one of s1, s2 and so on in raft:
//
//	V  votes                    N  has no vote, and has kept up for long enough
//	D  votes, and is dead       n  has no vote, and is dead
//	d  votes, and has just died O  votes, and died before the others
//	G  votes and keeps up, but gossip lists it as failed
func TestSeats(t *testing.T) {
	for _, tc := range []struct {
		name, servers string
		least         uint // min_quorum
		keepDead      bool
		want          string // the servers after the last change
	}{
		{name: "one of three keeps its seat", servers: "VVD", want: "VVD"},
		{name: "two of five keep theirs", servers: "VVVDD", least: 5, want: "VVVDD"},
		{name: "a new server takes the seat", servers: "VVDN", want: "VV-V"},
		{name: "also if it came first", servers: "VVDV", want: "VV-V"},
		{name: "but not at once", servers: "VVdV", want: "VVdV"},
		{name: "and not on gossip's word alone", servers: "VVGV", want: "VVGV"},
		{name: "one new server takes one seat", servers: "VVVDON", least: 5, want: "VVVD-V"},
		{name: "two take two", servers: "VVVDDNN", least: 5, want: "VVV--VV"},
		{name: "the second waits for the first removal", servers: "VVVddNN", least: 5, want: "VVVddVN"},
		{name: "a cluster grows", servers: "VVVNN", want: "VVVVV"},
		{name: "four seats by choice", servers: "VVVD", least: 4, want: "VVVD"},
		{name: "are filled again", servers: "VVVDN", least: 4, want: "VVV-V"},
		{name: "a cluster that began with two keeps three", servers: "VVD", least: 2, want: "VVD"},
		{name: "a new server that dies is dropped", servers: "VVVn", want: "VVV-"},
		{name: "unless a seat is free for it", servers: "VVn", want: "VVn"},
		{name: "without clean-up all stay", servers: "VVDNN", keepDead: true, want: "VVDVV"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			servers := []byte(tc.servers)
			for range len(servers) {
				s := seats(t, servers)
				s.autopilot.MinQuorum, s.autopilot.CleanupDeadServers = tc.least, !tc.keepDead
				var d plan
				s.planRaft(&d)
				for _, id := range d.remove {
					servers[id[len(id)-1]-'1'] = '-'
				}
				for _, r := range d.put {
					servers[r.ID[len(r.ID)-1]-'1'] = 'V'
				}
			}
			if string(servers) != tc.want {
				t.Errorf("%s becomes %s, want %s", tc.servers, servers, tc.want)
			}
		})
	}
}

// fixedServers is a raft configuration that refuses changes.
type fixedServers struct {
	threeVoters
	servers []consensus.Server
}

func (f fixedServers) Servers() []consensus.Server { return f.servers }

// seats returns what a leader observes of the servers of TestSeats.
func seats(t *testing.T, letters []byte) *clusterState {
	now := time.Now()
	d := &Leader{health: &healthMonitor{last: map[string]ServerHealth{}}, missing: map[string]time.Time{}}
	var members []gossip.Member
	var servers []consensus.Server
	for i, letter := range string(letters) {
		if letter == '-' {
			continue
		}
		m := member(t, fmt.Sprintf("s%d server", i+1), now)
		deadFor, dead := map[rune]time.Duration{'d': time.Second, 'D': time.Minute, 'n': time.Minute, 'G': time.Minute, 'O': time.Hour}[letter]
		if dead {
			m.Status, d.missing[m.ID] = gossip.Failed, now.Add(-deadFor)
		}
		d.health.last[m.ID] = ServerHealth{Healthy: !dead || letter == 'G', Since: m.Since}
		members = append(members, m)
		servers = append(servers, consensus.Server{ID: m.ID, Address: m.RPC.String(), Voter: letter != 'N' && letter != 'n'})
	}
	d.cfg = Config{Datacenter: "dc1", Node: "id-s1", Raft: fixedServers{servers: servers}}
	return d.observe(members, state.New().Snapshot(), now)
}

func TestMayLeave(t *testing.T) {
	now := time.Now()
	for _, tc := range []struct {
		name, id string
		members  []string
		raft     []string // "s2 novote"
		refusal  string   // "" if it may leave
	}{
		{"all are alive", "id-s3", []string{"s1 server", "s2 server", "s3 server"}, []string{"s1", "s2", "s3"}, ""},
		{"one is dead", "id-s3", []string{"s1 server", "s2 server failed", "s3 server"}, []string{"s1", "s2", "s3"},
			"only 1 of 2 that have a vote are alive. First start s2 (id id-s2) again"},
		{"one has become a client", "id-s3", []string{"s1 server", "s2", "s3 server"}, []string{"s1", "s2", "s3"}, "only 1 of 2"},
		{"one is unknown", "id-s3", []string{"s1 server", "s3 server"}, []string{"s1", "s2", "s3"}, "First start 10.0.0.2:8300 (id id-s2) again"},
		{"the dead one was renamed and is alive", "id-s3", []string{"a2#s2 server", "s1 server", "s2 server failed", "s3 server"}, []string{"s1", "s2", "s3"}, ""},
		{"one of five is dead", "id-s3", []string{"s1 server", "s2 server failed", "s3 server", "s4 server", "s5 server"}, []string{"s1", "s2", "s3", "s4", "s5"}, ""},
		{"two of five are dead", "id-s3", []string{"s1 server", "s2 server failed", "s3 server", "s4 server failed", "s5 server"}, []string{"s1", "s2", "s3", "s4", "s5"}, "First start s2 (id id-s2) and s4 (id id-s4) again"},
		{"it has no vote", "id-s3", []string{"s1 server", "s2 server failed", "s3 server"}, []string{"s1", "s2", "s3 novote"}, ""},
		{"the others have no vote yet", "id-s1", []string{"s1 server", "s3 server"}, []string{"s1", "s3 novote"}, "have no vote yet"},
		{"the others are gone and had no vote", "id-s1", []string{"s1 server", "s3 server left"}, []string{"s1", "s3 novote"}, ""},
		{"it is the last one", "id-s1", []string{"s1 server"}, []string{"s1"}, ""},
		{"it is out already", "id-s3", []string{"s1 server", "s2 server failed", "s3 server"}, []string{"s1", "s2"}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var members []gossip.Member
			for _, words := range tc.members {
				members = append(members, member(t, words, now))
			}
			var servers []consensus.Server
			for _, words := range tc.raft {
				name, novote := strings.CutSuffix(words, " novote")
				servers = append(servers, consensus.Server{ID: "id-" + name, Address: "10.0.0." + name[1:] + ":8300", Voter: !novote})
			}
			err := MayLeave(tc.id, servers, members)
			if tc.refusal == "" && err != nil || tc.refusal != "" && (catalog.CodeOf(err) != catalog.Conflict || !strings.Contains(err.Error(), tc.refusal)) {
				t.Errorf("%v, want %q", err, tc.refusal)
			}
		})
	}
}

// threeVoters is a raft configuration that refuses changes.
type threeVoters struct {
	*fakeLog
	fixedConfig
}

func (threeVoters) Servers() []consensus.Server {
	return []consensus.Server{{ID: "id-s1", Voter: true}, {ID: "id-s2", Voter: true}, {ID: "id-s3", Voter: true}}
}

func TestEveryStepChecksTheQuorum(t *testing.T) {
	now := time.Now()
	d := &Leader{cfg: Config{Raft: threeVoters{}, Cluster: fixedMembers{member(t, "s1 server", now), member(t, "s2 server failed", now), member(t, "s3 server", now)}}}
	for _, step := range []rpc.LeaveStep{rpc.LeaveAsk, rpc.LeaveVote, rpc.LeaveRaft} {
		if err := d.Release(t.Context(), "id-s3", step); catalog.CodeOf(err) != catalog.Conflict {
			t.Errorf("step %s: %v", step, err)
		}
	}
}
