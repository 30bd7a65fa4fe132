package leader

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/liveness"
)

// member builds a member from a description like "s1 server alive", "c1#other failed@2", "x left dc2" or "c1 synced".
// Its ID derives from its name, unless # gives another. Its address is 10.0.0.N, where N is the number in its name or
// after @.
func member(t testing.TB, words string, now time.Time) gossip.Member {
	t.Helper()
	m := gossip.Member{Status: gossip.Alive, Datacenter: "dc1", Build: "1", Level: catalog.Level, Since: now.Add(-time.Hour)}
	address := ""
	for i, w := range strings.Fields(words) {
		w, at, moved := strings.Cut(w, "@")
		if moved {
			address = at
		}
		switch {
		case i == 0:
			name, id, other := strings.Cut(w, "#")
			m.Name, m.ID = name, "id-"+name
			if other {
				m.ID = "id-" + id
			}
			if address == "" {
				address = name[len(name)-1:]
			}
		case w == "server":
			m.Server = true
		case w == "failed":
			m.Status = gossip.Failed
		case w == "left":
			m.Status = gossip.Left
		case w == "now":
			m.Since = now
		case w == "contested":
			m.Contested = now
		case w == "run2":
			m.Run = 2
		case w == "lost":
			m.Tags = map[string]string{TagNoServer: "1"}
		case w == "synced":
			m.Tags = map[string]string{TagSynced: "1"}
		case w == "services", w == "waiting", w == "outdated", w == "yields": // these describe the node in the catalog
		case w == "dc2":
			m.Datacenter = w
		case w == "alive":
		default:
			t.Fatalf("cannot parse %q in %q", w, words)
		}
	}
	m.Addr = netip.MustParseAddr("10.0.0." + address)
	m.RPC = netip.AddrPortFrom(m.Addr, 8300)
	return m
}

// scenario describes a clusterState. Nodes are registered as they would be for members with the same description.
type scenario struct {
	name       string
	members    []string
	nodes      []string            // already in the catalog; "external" has no serfHealth, "services" has an instance, "waiting" is known to be back
	raft       []string            // "s1", "s2 novote"
	healthy    map[string]duration // for how long, by ID
	missing    map[string]duration
	expect     int
	keepDead   bool
	enrolled   string // a host of a cluster with enrolment
	acquainted bool
	verdicts   map[string]liveness.Verdict // by default they follow gossip
	lostLock   string
	leaving    string // the ID of a leaving server
	want       []string
	wait       bool
}

type duration = time.Duration

func TestDecide(t *testing.T) {
	allButS3 := map[string]duration{"id-s1": time.Minute, "id-s2": time.Minute, "id-s4": time.Minute}
	three := []string{"s1 server", "s2 server", "s3 server"}
	raft3 := []string{"s1", "s2", "s3"}
	notReporting := map[string]liveness.Verdict{"c4": {State: liveness.NotReporting}}
	unleased := map[string]liveness.Verdict{"c4": {State: liveness.Alive}, "s4": {State: liveness.Alive}}
	for _, tc := range []scenario{
		{name: "with enrolment, a lease brings a node in", enrolled: "c4", members: append(three, "c4"), nodes: three, raft: raft3, want: []string{"register c4 passing"}},
		{name: "and moves it", enrolled: "c4", members: append(three, "c4@9"), nodes: append(three, "c4"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "a former holder's lease does not", enrolled: "c4 now", members: append(three, "c4"), nodes: three, raft: raft3, wait: true},
		{name: "a node that has moved does not fail with its old address", enrolled: "c4", members: append(three, "c4 failed"), nodes: append(three, "c4@9"), raft: raft3, wait: true},
		{name: "gossip alone adds no node", enrolled: "c4", members: append(three, "c4"), nodes: three, raft: raft3, verdicts: unleased},
		{name: "and no server", enrolled: "c4", members: append(three, "s4 server"), nodes: three, raft: raft3, verdicts: unleased},
		{name: "nor does another server's lease", enrolled: "c4", members: append(three, "s4@3 server"), nodes: three, raft: raft3, wait: true},
		{name: "it takes no name", enrolled: "c4", members: append(three, "c4#thief"), nodes: append(three, "c4 failed"), raft: raft3, verdicts: unleased},
		{name: "and no address", enrolled: "c4", members: append(three, "c4@9"), nodes: append(three, "c4"), raft: raft3, verdicts: unleased, wait: true},
		{name: "but the node at the old one fails", enrolled: "c4", members: append(three, "c4@9"), nodes: append(three, "c4"), raft: raft3, verdicts: unleased,
			missing: map[string]duration{"c4": certifyTime}, want: []string{"register c4 critical"}, wait: true},
		{name: "a thief yields to the owner", enrolled: "c4", members: append(three, "c4#thief contested"), nodes: append(three, "c4 failed"), raft: raft3, verdicts: unleased,
			want: []string{"evict c4"}},
		{name: "the owner does not yield, even without a lease", enrolled: "c4", members: append(three, "c4 contested"), nodes: append(three, "c4"), raft: raft3, verdicts: unleased},
		{name: "servers from a snapshot wait for the first client", enrolled: "c4", members: append(three, "c5 now"), nodes: append(three, "c4", "c5"), raft: raft3,
			acquainted: true, missing: map[string]duration{"c4": time.Minute}, wait: true},
		{name: "which would have known the others", enrolled: "c4", members: append(three, "c5"), nodes: append(three, "c4", "c5"), raft: raft3,
			acquainted: true, missing: map[string]duration{"c4": time.Minute}, want: []string{"register c4 critical"}, wait: true},
		{name: "all is well", members: append(three, "c4"), nodes: append(three, "c4"), raft: raft3},
		{name: "newcomers are registered", members: append(three, "c4"), nodes: []string{"s1 server"}, raft: raft3,
			want: []string{"register c4 passing", "register s2 passing", "register s3 passing"}},
		{name: "other datacenters are none of our business", members: []string{"s1 server", "s2 server dc2"}, nodes: []string{"s1 server"}, raft: []string{"s1"}},
		{name: "a dead client turns critical", members: append(three, "c4 failed"), nodes: append(three, "c4"), raft: raft3, want: []string{"register c4 critical"}},
		{name: "once", members: append(three, "c4 failed"), nodes: append(three, "c4 failed"), raft: raft3},
		{name: "and passing when it is back", members: append(three, "c4"), nodes: append(three, "c4 failed"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "but if it has services, not before it said how they are", members: append(three, "c4"), nodes: append(three, "c4 failed services"), raft: raft3,
			want: []string{"register c4 back"}},
		{name: "for which the leader waits", members: append(three, "c4"), nodes: append(three, "c4 services waiting"), raft: raft3},
		{name: "and then it passes", members: append(three, "c4 synced"), nodes: append(three, "c4 services waiting"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "it may say so before anybody looks", members: append(three, "c4 synced"), nodes: append(three, "c4 failed services"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "or die again meanwhile", members: append(three, "c4 failed"), nodes: append(three, "c4 services waiting"), raft: raft3, want: []string{"register c4 critical"}},
		{name: "it needs a lease too", enrolled: "c4", members: append(three, "c4 synced"), nodes: append(three, "c4 failed services"), raft: raft3, verdicts: unleased,
			want: []string{"register c4 back"}},
		{name: "one that reaches no server announces its failures", members: append(three, "c4 lost"), nodes: append(three, "c4 services"), raft: raft3, verdicts: notReporting,
			want: []string{"register c4 announces"}},
		{name: "and yields its roles when it loses a lock", members: append(three, "c4 lost"), nodes: append(three, "c4 services outdated"), raft: raft3, verdicts: notReporting,
			lostLock: "c4", want: []string{"register c4 yields"}},
		{name: "or when it had failed", members: append(three, "c4 lost"), nodes: append(three, "c4 services failed"), raft: raft3, verdicts: notReporting,
			want: []string{"register c4 yields"}},
		{name: "also under a new leader", members: append(three, "c4 lost"), nodes: append(three, "c4 services yields"), raft: raft3, verdicts: notReporting},
		{name: "until it reports", members: append(three, "c4 lost"), nodes: append(three, "c4 services yields"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "gossip alone fails no node", members: append(three, "c4 failed"), nodes: append(three, "c4"), raft: raft3, verdicts: map[string]liveness.Verdict{"c4": {State: liveness.Alive}}},
		{name: "and revives none", members: append(three, "c4 synced"), nodes: append(three, "c4 failed"), raft: raft3, verdicts: map[string]liveness.Verdict{"c4": {State: liveness.Failed}}},
		{name: "without a verdict nothing changes", members: append(three, "c4 failed", "c5"), nodes: append(three, "c4"), raft: raft3, verdicts: map[string]liveness.Verdict{"c4": {}, "c5": {}}},
		{name: "tags from before an absence prove nothing", members: append(three, "c4 failed synced"), nodes: append(three, "c4 failed services"), raft: raft3,
			verdicts: map[string]liveness.Verdict{"c4": {State: liveness.Alive, Leased: true}}, want: []string{"register c4 back"}},
		{name: "a server's own service needs no word", members: append(three[:2:2], "s3 server"), nodes: append(three[:2:2], "s3 server failed"), raft: raft3, want: []string{"register s3 passing"}},
		{name: "its others do", members: append(three[:2:2], "s3 server"), nodes: append(three[:2:2], "s3 server failed services"), raft: raft3, want: []string{"register s3 back"}},
		{name: "moved while it was away", members: append(three, "c4@9"), nodes: append(three, "c4 failed services"), raft: raft3, want: []string{"register c4 back"}},
		{name: "away for less than it takes to notice", members: append(three, "c4"), nodes: append(three, "c4 services"), raft: raft3},
		{name: "services that are faster than the leader", members: append(three, "c4"), nodes: append(three, "c4 external services"), raft: raft3,
			want: []string{"register c4 passing"}},
		{name: "under a new id it is another", members: append(three, "c4#new"), nodes: append(three, "c4 failed services"), raft: raft3,
			want: []string{"deregister c4", "register c4 passing"}},
		{name: "who left goes", members: append(three, "c4 left"), nodes: append(three, "c4"), raft: raft3, want: []string{"deregister c4"}},
		{name: "a dead stranger is not registered", members: append(three, "c4 failed"), nodes: three, raft: raft3},
		{name: "an address that moved", members: append(three, "c4@9"), nodes: append(three, "c4"), raft: raft3, want: []string{"register c4 passing"}},
		{name: "a name under a new id", members: append(three, "c4#new"), nodes: append(three, "c4"), raft: raft3,
			want: []string{"deregister c4", "register c4 passing"}},
		{name: "the dead owner of a name that another has now", members: append(three, "c4#old failed"), nodes: append(three, "c4"), raft: raft3},
		{name: "a copy of a node in Consul is no lost member", members: three, nodes: append(three, "x7 copy"), raft: raft3},
		{name: "and makes way for an agent with its name", members: append(three, "x7"), nodes: append(three, "x7 copy"), raft: raft3,
			want: []string{"register x7-consul", "register x7 passing"}},
		{name: "an external node", members: three, nodes: append(three, "x7 external"), raft: raft3},
		{name: "a node nobody knows, at first", members: three, nodes: append(three, "c4"), raft: raft3, wait: true},
		{name: "a while", members: three, nodes: append(three, "c4"), raft: raft3, missing: map[string]duration{"c4": time.Minute},
			want: []string{"register c4 critical"}, wait: true},
		{name: "or at once, by a leader that has met everybody", members: three, nodes: append(three, "c4"), raft: raft3, missing: map[string]duration{"c4": 0}, acquainted: true,
			want: []string{"register c4 critical"}, wait: true},
		{name: "and for good", members: three, nodes: append(three, "c4 failed"), raft: raft3, missing: map[string]duration{"c4": time.Hour},
			want: []string{"deregister c4"}, wait: true},

		{name: "a new server has no vote yet", members: append(three, "s4 server"), nodes: append(three, "s4 server"), raft: raft3, want: []string{"put id-s4 10.0.0.4:8300 novote"}, wait: true},
		{name: "and waits", members: append(three, "s4 server"), nodes: append(three, "s4 server"), raft: append(raft3, "s4 novote"),
			healthy: map[string]duration{"id-s4": time.Second}, wait: true},
		{name: "till it is steady", members: append(three, "s4 server"), nodes: append(three, "s4 server"), raft: append(raft3, "s4 novote"),
			healthy: map[string]duration{"id-s4": time.Minute}, want: []string{"put id-s4 10.0.0.4:8300 vote"}, wait: true},
		{name: "a server moved", members: []string{"s1 server", "s2@9 server"}, nodes: []string{"s1 server", "s2@9 server"}, raft: []string{"s1", "s2"},
			want: []string{"put id-s2 10.0.0.9:8300 vote"}},
		{name: "two servers exchanged their addresses", members: []string{"s1 server", "s2@3 server", "s3@2 server"}, nodes: []string{"s1 server", "s2@3 server", "s3@2 server"},
			raft: append(raft3[:2:2], "s3 novote"), want: []string{"put id-s3 id-s3.moved.invalid:1 novote", "put id-s2 10.0.0.3:8300 vote", "put id-s3 10.0.0.2:8300 novote"}, wait: true},
		{name: "one moved to where another has gone from", members: []string{"s1 server", "s2@3 server", "s3 server failed"}, nodes: []string{"s1 server", "s2@3 server", "s3 server failed"},
			raft: raft3, expect: 3, want: []string{"put id-s3 id-s3.moved.invalid:1 vote", "put id-s2 10.0.0.3:8300 vote"}, wait: true},
		{name: "a new server where one has gone from that moved", members: append(three[:2:2], "s3@9 server", "s4@3 server"), nodes: append(three[:2:2], "s3@9 server", "s4@3 server"),
			raft: raft3, want: []string{"put id-s3 10.0.0.9:8300 vote", "put id-s4 10.0.0.3:8300 novote"}, wait: true},
		{name: "which comes first by its id", members: append(three[:2:2], "s3@9 server", "a4@3 server"), nodes: append(three[:2:2], "s3@9 server", "a4@3 server"),
			raft: raft3, want: []string{"put id-s3 id-s3.moved.invalid:1 vote", "put id-a4 10.0.0.3:8300 novote", "put id-s3 10.0.0.9:8300 vote"}, wait: true},
		{name: "and the other way round", members: append(three[:2:2], "s3@9 server", "s4@3 server"), nodes: append(three[:2:2], "s3@9 server", "s4@3 server"),
			raft: []string{"s1", "s2", "s4", "s3"}, want: []string{"put id-s3 10.0.0.9:8300 vote", "put id-s4 10.0.0.3:8300 vote"}},
		{name: "two at one address: wait until gossip knows better", members: append(three[:2:2], "s3@2 server"), nodes: append(three[:2:2], "s3@2 server"), raft: raft3, wait: true},
		{name: "a server left", members: append(three[:2:2], "s3 server left"), nodes: three[:2], raft: raft3, want: []string{"remove id-s3"}},
		{name: "a server that is about to leave", members: three, nodes: three[:2], raft: append(raft3[:2:2], "s3 novote"), leaving: "id-s3", wait: true,
			healthy: map[string]duration{"id-s3": time.Minute}},
		{name: "and has left, but still answers", members: append(three[:2:2], "s3 server left"), nodes: three, raft: append(raft3[:2:2], "s3 novote"), leaving: "id-s3",
			want: []string{"deregister s3"}, wait: true},
		{name: "a wiped server", members: append(three[:2:2], "s3#new server"), nodes: three, raft: raft3,
			want: []string{"deregister s3", "register s3 passing", "remove id-s3", "put id-new 10.0.0.3:8300 novote"}, wait: true},
		{name: "a dead server is kept while it is needed", members: append(three[:2:2], "s3 server failed"), nodes: append(three[:2:2], "s3 failed server"), raft: raft3, expect: 3, wait: true},
		{name: "and goes when it is replaced", members: append(three[:2:2], "s3 server failed", "s4 server"), expect: 3,
			nodes: append(three[:2:2], "s3 failed server", "s4 server"), raft: append(raft3, "s4"), healthy: allButS3,
			want: []string{"remove id-s3", "expel s3"}, wait: true},
		{name: "unless that is switched off", members: append(three[:2:2], "s3 server failed", "s4 server"), expect: 3, keepDead: true, healthy: allButS3,
			nodes: append(three[:2:2], "s3 failed server", "s4 server"), raft: append(raft3, "s4"), wait: true},
		{name: "or it has only just failed", members: append(three[:2:2], "s3 server failed now", "s4 server"), expect: 3, healthy: allButS3,
			nodes: append(three[:2:2], "s3 failed server", "s4 server"), raft: append(raft3, "s4"), wait: true},
		{name: "a raft server nobody knows, at first", members: append(three[:2:2], "s4 server"), nodes: append(three[:2:2], "s4 server"), raft: append(raft3, "s4"), expect: 3, healthy: allButS3, wait: true},
		{name: "goes too in the end", members: append(three[:2:2], "s4 server"), nodes: append(three[:2:2], "s4 server"), raft: append(raft3, "s4"), expect: 3,
			missing: map[string]duration{"id-s3": time.Minute}, healthy: allButS3, want: []string{"remove id-s3"}, wait: true},
		{name: "a server under a name that sorts before the former one", members: append(three[:2:2], "a3#s3 server", "s3 server failed"),
			nodes: append(three[:2:2], "a3#s3 server"), raft: raft3, want: []string{"expel s3"}},
		{name: "or after it", members: append(three[:2:2], "s3 server failed", "t3#s3 server"), nodes: append(three[:2:2], "t3#s3 server"), raft: raft3, want: []string{"expel s3"}},
		{name: "whose former name has left", members: append(three[:2:2], "a3#s3 server", "s3 server left"), nodes: append(three[:2:2], "a3#s3 server"), raft: raft3},
		{name: "and that is dead itself now", members: append(three[:2:2], "a3#s3 server failed now run2", "s3 server left"), nodes: append(three[:2:2], "a3#s3 server failed"),
			raft: raft3, expect: 3, wait: true},
		{name: "a renamed client", members: append(three, "b4#c4", "c4 failed"), nodes: append(three, "c4"), raft: raft3, want: []string{"register b4 passing", "expel c4"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.clusterState(t)
			d := s.decide()
			if got := d.words(); !slices.Equal(got, tc.want) && len(got)+len(tc.want) > 0 {
				t.Errorf("deeds %q, want %q", got, tc.want)
			}
			if d.wait != tc.wait {
				t.Errorf("wait %v, want %v", d.wait, tc.wait)
			}
			tc.converges(t, s, d)
		})
	}
}

func (tc *scenario) clusterState(t *testing.T) *clusterState {
	t.Helper()
	now := time.Now()
	state := state.New()
	index := uint64(0)
	apply := func(c command.Command) {
		index++
		if _, err := state.Apply(index, c); err != nil {
			t.Fatal(err)
		}
	}
	apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	for _, words := range tc.nodes {
		if name, rest, ok := strings.Cut(words, " external"); ok {
			r := &command.Register{Node: catalog.Node{Name: name, Address: "192.0.2.1"}}
			if rest == " services" {
				r.Instance = &catalog.Instance{ID: "web", Name: "web"}
			}
			apply(r)
			continue
		}
		if name, is := strings.CutSuffix(words, " copy"); is {
			meta := map[string]string{catalog.MetaSource: "consul", catalog.MetaCopy: "consul"}
			apply(&command.Register{Node: catalog.Node{ID: "copy-" + name, Name: name, Address: "192.0.2.1", Meta: meta}, Instance: &catalog.Instance{ID: "web", Name: "web"}})
			continue
		}
		m := member(t, words, now)
		apply(registration(&m, "dc1", "", health.Alive, nil))
		if strings.Contains(words, "services") {
			apply(&command.Register{Node: catalog.Node{Name: m.Name, Address: m.Addr.String()}, Instance: &catalog.Instance{ID: "web", Name: "web"}})
		}
		if strings.Contains(words, "waiting") {
			apply(registration(&m, "dc1", "", health.Unsynced, new(memberNode(&m, "dc1"))))
		}
		if yields := strings.Contains(words, "yields"); yields || strings.Contains(words, "outdated") {
			is := (&clusterState{lostLock: map[string]bool{m.Name: yields}}).conditionOf(&m, liveness.Verdict{State: liveness.NotReporting}, "", false)
			apply(registration(&m, "dc1", "", is, new(memberNode(&m, "dc1"))))
		}
		if m.Status == gossip.Failed {
			apply(failure(state.Snapshot().Node(m.Name)))
		}
	}
	if tc.enrolled != "" {
		m := member(t, tc.enrolled, now)
		apply(&command.ChangeEnrolment{SetTrust: &enrolment.Trust{Generation: 1}})
		apply(&command.ChangeEnrolment{Admit: enrolment.NewAdmission(enrolment.Host{Key: m.Name, Node: m.Name, Role: enrolment.Client, Enrolled: m.Since}, nil, enrolment.RandomID)})
	}
	s := &clusterState{
		datacenter: "dc1", self: "id-s1", expect: tc.expect, now: now, catalog: state.Snapshot(),
		autopilot: catalog.Autopilot{CleanupDeadServers: !tc.keepDead, ServerStabilizationTime: 10 * time.Second},
		healthy:   map[string]time.Time{}, missing: map[string]time.Time{},
		leaving: map[string]bool{tc.leaving: true}, gossipConverged: tc.acquainted,
		verdicts: map[string]liveness.Verdict{}, lostLock: map[string]bool{tc.lostLock: true},
	}
	s.initial = s.autopilot
	for _, words := range tc.members {
		m := member(t, words, now)
		s.members, s.verdicts[m.Name] = append(s.members, m), liveness.Verdict{State: liveness.Alive, Leased: true}
		if m.Status == gossip.Failed {
			s.verdicts[m.Name] = liveness.Verdict{State: liveness.Failed}
		}
	}
	maps.Copy(s.verdicts, tc.verdicts)
	slices.SortFunc(s.members, func(a, b gossip.Member) int { return strings.Compare(a.Name, b.Name) })
	for _, words := range tc.raft {
		name, novote := strings.CutSuffix(words, " novote")
		s.servers = append(s.servers, consensus.Server{ID: "id-" + name, Address: "10.0.0." + name[len(name)-1:] + ":8300", Voter: !novote})
	}
	for id, ago := range tc.healthy {
		s.healthy[id] = now.Add(-ago)
	}
	for _, m := range s.raftMembers() {
		if m.Status == gossip.Failed {
			s.missing[m.ID] = m.Since
		}
	}
	for id, ago := range tc.missing {
		s.missing[id] = now.Add(-ago)
	}
	return s
}

// words describes a plan.
func (d *plan) words() []string {
	var out []string
	for _, c := range d.commands {
		switch c := c.(type) {
		case *command.Register:
			if len(c.Checks) == 0 {
				out = append(out, "register "+c.Node.Name)
				continue
			}
			how := map[catalog.Condition]string{
				health.Alive: "passing", health.Dead: "critical", health.Unsynced: "back", health.Announcing: "announces", health.LostLock: "yields",
			}[c.Checks[0].Condition]
			out = append(out, fmt.Sprintf("register %s %s", c.Node.Name, how))
		case *command.Deregister:
			out = append(out, "deregister "+c.Node)
		}
	}
	for _, id := range d.remove {
		out = append(out, "remove "+id)
	}
	for _, name := range d.expel {
		out = append(out, "expel "+name)
	}
	for _, name := range d.evict {
		out = append(out, "evict "+name)
	}
	for _, s := range d.put {
		vote := map[bool]string{true: "vote", false: "novote"}[s.Voter]
		out = append(out, fmt.Sprintf("put %s %s %s", s.ID, s.Address, vote))
	}
	return out
}

// converges executes a plan and checks that the rows then need no further change.
func (tc *scenario) converges(t *testing.T, s *clusterState, d plan) {
	t.Helper()
	state := state.New()
	var persisted strings.Builder
	if err := s.catalog.Persist(&persisted); err != nil {
		t.Fatal(err)
	}
	if err := state.Restore(strings.NewReader(persisted.String())); err != nil {
		t.Fatal(err)
	}
	for i, c := range d.commands {
		if _, err := state.Apply(1000+uint64(i), c); err != nil {
			text, _ := json.Marshal(c)
			t.Errorf("%s: %v", text, err)
		}
	}
	s.catalog = state.Snapshot()
	if again := s.decide(); len(again.commands) > 0 {
		t.Errorf("still calls for %q", (&plan{commands: again.commands}).words())
	}
}

func TestLevelDuringUpgrade(t *testing.T) {
	server := func(id string, level int, status gossip.Status) gossip.Member {
		return gossip.Member{Name: id, ID: id, Server: true, Datacenter: "dc1", Level: level, Status: status}
	}
	withMaxLevel := func(m gossip.Member, level int) gossip.Member {
		m.Tags = map[string]string{"max-level": fmt.Sprint(level)}
		return m
	}
	old, current := 0, catalog.Level
	for _, tc := range []struct {
		name    string
		members []gossip.Member
		want    int
	}{
		{"all upgraded", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive)}, current},
		{"one is old", []gossip.Member{server("a", current, gossip.Alive), server("b", old, gossip.Alive)}, old},
		{"one old and down", []gossip.Member{server("a", current, gossip.Alive), server("b", old, gossip.Failed)}, old},
		{"one upgraded and down", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Failed)}, current},
		{"max_level on one", []gossip.Member{server("a", current, gossip.Alive), withMaxLevel(server("b", current, gossip.Alive), 5)}, 5},
		{"max_level on one that is down", []gossip.Member{server("a", current, gossip.Alive), withMaxLevel(server("b", current, gossip.Failed), 5)}, 5},
		{"max_level above an old one", []gossip.Member{withMaxLevel(server("a", current, gossip.Alive), 5), server("b", 4, gossip.Alive)}, 4},
		{"one not met yet", []gossip.Member{server("a", current, gossip.Alive)}, old},
		{"old client", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive), {Name: "c", ID: "c", Datacenter: "dc1", Status: gossip.Alive}}, current},
		{"renamed, the dead name is old", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive),
			{Name: "old-b", ID: "b", Server: true, Datacenter: "dc1", Status: gossip.Failed}}, current},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &clusterState{datacenter: "dc1", members: tc.members, servers: []consensus.Server{{ID: "a"}, {ID: "b"}}, catalog: state.New().Snapshot()}
			raised := slices.ContainsFunc(s.decide().commands, func(c command.Command) bool {
				set, ok := c.(*command.SetLevel)
				return ok && set.Level == tc.want
			})
			if got := s.nextLevel(); got != tc.want || raised != (tc.want > 0) {
				t.Errorf("level %d, raised %v, want %d", got, raised, tc.want)
			}
		})
	}
}

// A renamed agent's rows keep their old status, so they do not count until the agent has reported.
func TestRenamedWhileAway(t *testing.T) {
	s := (&scenario{nodes: []string{"c4 failed services"}, members: []string{"b4#c4", "c4 failed"}}).clusterState(t)
	d := s.decide()
	if got := d.words(); !slices.Contains(got, "register b4 back") {
		t.Errorf("the leader does %q", got)
	}
}

// A node has lost a lock if a key that it held without a lease is no longer its own.
func TestLockWatch(t *testing.T) {
	s, index := state.New(), uint64(0)
	apply := func(c command.Command) {
		t.Helper()
		index++
		if _, err := s.Apply(index, c); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"cut", "idle", "leased"} {
		apply(&command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.1"}})
		apply(&command.CreateSession{Session: catalog.Session{ID: name, Node: name, Behavior: catalog.ReleaseKeys}})
		if name != "idle" {
			apply(&command.SetKey{Key: []byte(name), Acquire: name})
		}
	}
	verdicts := map[string]liveness.Verdict{"cut": {State: liveness.Alive}, "idle": {State: liveness.Alive}, "leased": {State: liveness.Alive, Leased: true}}
	var w lockWatch
	expect := func(when string, cut bool) {
		t.Helper()
		if lost, _ := w.update(s.Snapshot(), verdicts); lost["cut"] != cut || lost["idle"] || lost["leased"] {
			t.Errorf("%s: lost %v", when, lost)
		}
	}
	expect("at first", false)
	for name := range verdicts {
		apply(&command.DestroySession{ID: name})
	}
	expect("after the sessions have ended", true)
	expect("later", true)
	verdicts["cut"] = liveness.Verdict{State: liveness.Alive, Leased: true}
	expect("with a lease", false)
}

// The agent and gossip report a new address at different times.
func TestNewAddressKeepsMetaAndLocality(t *testing.T) {
	m, rows := member(t, "c4@9", time.Now()), state.New()
	was := catalog.Node{ID: m.ID, Name: "c4", Address: "10.0.0.4", Meta: map[string]string{"rack": "r1"}, Locality: &catalog.Locality{Region: "r", Zone: "a"}}
	rows.ApplyAll([]state.LogEntry{{Index: 1, Command: &command.SetLevel{Level: catalog.LevelHealth}}, {Index: 2, Command: &command.Register{Node: was}}})
	s := &clusterState{catalog: rows.Snapshot(), verdicts: map[string]liveness.Verdict{"c4": {State: liveness.Alive, Leased: true}}}
	var d plan
	s.planRows(&d, &m)
	rows.ApplyAll([]state.LogEntry{{Index: 3, Command: &command.Batch{Commands: d.commands}}})
	if is := rows.Snapshot().Node("c4"); is.Address != "10.0.0.9" || is.Meta["rack"] != "r1" || !is.Locality.Equal(was.Locality) {
		t.Errorf("the node is %+v", is)
	}
}
