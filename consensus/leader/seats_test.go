package leader

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
)

// fleet is a set of servers with their own records, and a raft configuration that follows the leader's plans.
type fleet struct {
	t         *testing.T
	dir       string
	expect    int
	autopilot catalog.Autopilot
	catalog   *state.Snapshot
	members   []gossip.Member
	servers   []consensus.Server
	recorders map[string]*ArrivalRecorder // by node ID
	leader    *Leader
}

func (f *fleet) Servers() []consensus.Server { return slices.Clone(f.servers) }

// start runs a server, with the file of its last run.
func (f *fleet) start(name string) {
	m := member(f.t, name+" server", time.Now())
	f.members = append(slices.DeleteFunc(f.members, func(o gossip.Member) bool { return o.Name == name }), m)
	f.recorders[m.ID] = NewArrivalRecorder(m.ID, filepath.Join(f.dir, name), f.Servers, slog.New(slog.DiscardHandler))
}

func (f *fleet) setStatus(name string, is gossip.Status) {
	m := &f.members[slices.IndexFunc(f.members, func(m gossip.Member) bool { return m.Name == name })]
	m.Status, m.Since = is, time.Now()
}

// elect begins a term, whose leader remembers nothing.
func (f *fleet) elect() {
	f.leader = &Leader{health: &healthMonitor{last: map[string]ServerHealth{}}, missing: map[string]time.Time{}}
}

// pass polls the servers, and carries out one plan.
func (f *fleet) pass() {
	for _, m := range f.members {
		k := ServerHealth{Healthy: m.Status == gossip.Alive, Since: m.Since}
		if k.Healthy {
			k.ServerStatus = rpc.ServerStatus{Arrival: f.recorders[m.ID].Update()}
		}
		f.leader.health.last[m.ID] = k
	}
	f.leader.cfg = Config{Datacenter: "dc1", Expect: f.expect, Raft: fixedServers{servers: f.Servers()}}
	s := f.leader.observe(f.members, f.catalog, time.Now())
	s.autopilot = f.autopilot
	var d plan
	s.planRaft(&d)
	if len(d.remove) > 1 {
		f.t.Errorf("one pass removes %q", d.remove)
	}
	for _, name := range d.expel {
		f.setStatus(name, gossip.Left)
	}
	f.servers = slices.DeleteFunc(f.servers, func(r consensus.Server) bool { return slices.Contains(d.remove, r.ID) })
	for _, r := range d.put {
		f.servers = append(slices.DeleteFunc(f.servers, func(o consensus.Server) bool { return o.ID == r.ID }), r)
	}
}

// take takes one step of TestReplacement.
func (f *fleet) take(step string) {
	if d, err := time.ParseDuration(step); err == nil {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(max(time.Second, d/60), time.Until(end))) {
			f.pass()
		}
		return
	}
	switch name := "s" + step[1:]; {
	case step == "elect":
		f.elect()
	case step == "cleanup":
		f.autopilot.CleanupDeadServers = !f.autopilot.CleanupDeadServers
	case step[0] == '+':
		f.start(name)
	case step[0] == '-':
		f.setStatus(name, gossip.Failed)
	case step[0] == '<':
		f.setStatus(name, gossip.Left)
	default:
		f.t.Fatalf("no step is called %q", step)
	}
}

// The steps are: +4 starts or restarts s4, -4 kills it, and <4 makes it leave. "elect" changes the leader, "cleanup"
// switches cleanup_dead_servers, and a duration lets the leader work.
func TestReplacement(t *testing.T) {
	for _, tc := range []struct {
		name     string
		founders int // 0 means three
		expect   int
		least    uint // min_quorum
		steps    string
		want     string // the voters
	}{
		{name: "three replace three", expect: 3, steps: "+4 +5 +6 1m -1 -2 15s -3 1m", want: "456"},
		{name: "also without a minimum", steps: "+4 +5 +6 1m -1 -2 15s -3 1m", want: "456"},
		{name: "also if they come one by one", steps: "+4 1m +5 1m +6 1m -1 1m -2 1m -3 1m", want: "456"},
		{name: "also under changing leaders", steps: "+4 +5 +6 5s elect 1m -1 elect 1m -2 5s elect 1m -3 elect 1m", want: "456"},
		{name: "also if the new ones restart", steps: "+4 +5 +6 5s +4 +5 +6 1m +4 +5 +6 -1 -2 1m -3 1m", want: "456"},
		{name: "two replace two, and the third keeps its seat", steps: "+4 +5 1m -1 -2 1m -3 2h", want: "345"},
		{name: "four replace four of five", founders: 5, steps: "+6 +7 +8 +9 1m -1 -2 -3 -4 1m -5 2h", want: "56789"},
		{name: "a new server replaces only one", founders: 5, steps: "-1 1s -2 1m +6 2h", want: "23456"},
		{name: "which a new leader knows", founders: 5, steps: "-1 1m +6 1m elect -2 2h", want: "23456"},
		{name: "a server that left was that one", founders: 5, steps: "+6 1m <1 1m -2 2h", want: "23456"},
		{name: "a death is no replacement", founders: 5, steps: "-1 -2 2h", want: "12345"},
		{name: "nor is a restart", founders: 5, steps: "-1 1m -2 5s +2 2h", want: "12345"},
		{name: "nor is a server that left and returns", founders: 5, steps: "<5 1m +5 1m -1 1s -2 2h", want: "12345"},
		{name: "nor is a new server that has died", steps: "+4 +5 1m -4 -5 2h", want: "12345"},
		{name: "not before the older one is dead for 10 s", steps: "+4 +5 1m -1 9s", want: "12345"},
		{name: "which a new leader counts again", steps: "+4 +5 1m -1 9s elect 9s", want: "12345"},
		{name: "within the hour", steps: "+4 +5 1m 59m -1 1m", want: "2345"},
		{name: "after the hour the cluster has grown", steps: "+4 +5 1m 1h -1 -2 2h", want: "12345"},
		{name: "a restart does not begin the hour again", steps: "+4 +5 1m 1h +4 +5 1m -1 1m", want: "12345"},
		{name: "the time of death counts", steps: "cleanup +4 +5 1m -1 -2 2h elect cleanup 1m", want: "345"},
		{name: "not without clean-up", steps: "cleanup +4 +5 +6 1m -1 -2 2h", want: "123456"},
		{name: "not below min_quorum", least: 5, steps: "+4 +5 1m -1 -2 2h", want: "12345"},
		{name: "not below bootstrap_expect", expect: 5, steps: "+4 +5 1m -1 -2 2h", want: "12345"},
		{name: "not below three", founders: 1, steps: "+2 +3 1m -1 2h", want: "123"},
		{name: "a removed server returns", steps: "+4 +5 +6 1m -1 -2 1m -3 1m +1 +2 1m", want: "12456"},
		{name: "and is a new one then", steps: "+4 +5 1m -1 -2 2h +1 +2 1m -3 -4 1m", want: "125"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fleet{t: t, dir: t.TempDir(), expect: tc.expect, autopilot: catalog.DefaultAutopilot(), recorders: map[string]*ArrivalRecorder{}}
				f.autopilot.MinQuorum, f.catalog = tc.least, state.New().Snapshot()
				for n := range cmp.Or(tc.founders, 3) {
					f.start(fmt.Sprint("s", n+1))
					f.servers = append(f.servers, consensus.Server{ID: f.members[n].ID, Address: f.members[n].RPC.String(), Voter: true})
				}
				f.elect()
				for step := range strings.FieldsSeq(tc.steps) {
					f.take(step)
				}
				var voters []byte
				for _, r := range f.servers {
					if r.Voter {
						voters = append(voters, r.ID[len(r.ID)-1])
					}
				}
				if slices.Sort(voters); string(voters) != tc.want {
					t.Errorf("the voters are %s, want %s", voters, tc.want)
				}
			})
		})
	}
}

func TestClockSetBackReplacesNobody(t *testing.T) {
	k := ServerHealth{ServerStatus: rpc.ServerStatus{Arrival: &rpc.Arrival{Older: []string{"id-s1"}, Age: -time.Hour}}}
	if n, is := newcomerOf(k, time.Now()); is {
		t.Errorf("it counts as %+v", n)
	}
}

func TestArrivalFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "arrival")
		servers := []consensus.Server{{ID: "a", Voter: true}, {ID: "b"}, {ID: "new"}}
		open := func() *ArrivalRecorder {
			return NewArrivalRecorder("new", path, func() []consensus.Server { return servers }, slog.New(slog.DiscardHandler))
		}
		if got := open().Update(); got != nil {
			t.Errorf("without a vote: %+v", got)
		}
		servers[1].Voter, servers[2].Voter = true, true
		open().Update()
		time.Sleep(time.Minute)
		if got := open().Update(); got == nil || got.Age != time.Minute || !slices.Equal(got.Older, []string{"a"}) {
			t.Errorf("after a minute: %+v", got)
		}

		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.Replace(string(file), `"a"`, `"b"`, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := open().Update(); got != nil {
			t.Errorf("from a damaged file: %+v", got)
		}
		if _, err := os.Stat(path + atomicfile.DamagedSuffix); err != nil {
			t.Error(err)
		}
	})
}
