package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

// fleet is a set of servers, with a state and a raft configuration that follow the leader's plans.
type fleet struct {
	t       *testing.T
	expect  int
	state   *state.State
	members []gossip.Member
	servers []consensus.Server
	leader  *Leader
}

// newFleet returns a cluster. least is its min_quorum.
func newFleet(t *testing.T, founders, expect int, least uint) *fleet {
	f := &fleet{t: t, expect: expect, state: state.New()}

	autopilot := catalog.DefaultAutopilot()
	autopilot.MinQuorum = least
	f.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}, &command.SetAutopilot{Config: autopilot})

	for n := range founders {
		f.start(fmt.Sprint("s", n+1))
		f.servers = append(f.servers, consensus.Server{ID: f.members[n].ID, Address: f.members[n].RPC.String(), Voter: true})
	}

	f.elect()

	return f
}

func (f *fleet) apply(commands ...command.Command) {
	for _, c := range commands {
		if _, err := f.state.Apply(f.state.Applied()+1, c); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fleet) autopilot() catalog.Autopilot {
	autopilot, _ := f.state.Snapshot().Autopilot()
	return autopilot
}

// voters returns the numbers of the voters, such as "123".
func (f *fleet) voters() string {
	var voters []byte
	for _, r := range f.servers {
		if r.Voter {
			voters = append(voters, r.ID[len(r.ID)-1])
		}
	}

	slices.Sort(voters)

	return string(voters)
}

// run takes steps: +4 starts or restarts s4, -4 kills it, and <4 makes it leave. "elect" changes the leader, "cleanup"
// switches cleanup_dead_servers, and a duration lets the leader work.
func (f *fleet) run(steps string) {
	for step := range strings.FieldsSeq(steps) {
		f.take(step)
	}
}

func (f *fleet) Servers() []consensus.Server { return slices.Clone(f.servers) }

// start runs a server.
func (f *fleet) start(name string) {
	m := member(f.t, name+" server", time.Now())
	f.members = append(slices.DeleteFunc(f.members, func(o gossip.Member) bool { return o.Name == name }), m)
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
		f.leader.health.last[m.ID] = ServerHealth{Healthy: m.Status == gossip.Alive, Since: m.Since}
	}
	f.leader.cfg = Config{Datacenter: "dc1", Expect: f.expect, Raft: fixedServers{servers: f.Servers()}, Cluster: fixedMembers(f.members)}
	s := f.leader.observe(f.members, f.state.Snapshot(), time.Now())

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
		autopilot := f.autopilot()
		autopilot.CleanupDeadServers = !autopilot.CleanupDeadServers
		f.apply(&command.SetAutopilot{Config: autopilot})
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
