package local

import (
	"context"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var self = catalog.Node{ID: "6a5b7c1e-0000-4000-8000-000000000001", Name: "n1", Address: "10.0.0.1", Datacenter: "dc1"}

// open returns a store. With an empty dir it saves nothing.
func open(t *testing.T, dir string, tune ...func(*Config)) *Store {
	t.Helper()
	cfg := Config{Node: func() catalog.Node { return self }, Dir: dir}
	for _, f := range tune {
		f(&cfg)
	}
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func ttl(id string) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, TTL: time.Minute}
}

func script(id string) catalog.CheckDefinition {
	return catalog.CheckDefinition{ID: id, Args: []string{"/bin/true"}, Interval: time.Second}
}

func svc(id string, checks ...catalog.CheckDefinition) catalog.ServiceDefinition {
	return catalog.ServiceDefinition{ID: id, Name: "web", Port: 80, Checks: checks}
}

func must(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func load(t *testing.T, s *Store, services []catalog.ServiceDefinition, checks ...catalog.CheckDefinition) string {
	t.Helper()
	d, err := s.LoadConfig(services, checks)
	must(t, err)
	return d.String()
}

// summary renders a store in one line: service IDs, then checks with the first letter of their status.
func summary(s *Store) string {
	out := ""
	for _, i := range s.Instances() {
		out += i.ID + " "
	}
	out += "|"
	for _, c := range s.Checks() {
		out += " " + c.ID + "=" + string(c.Status[:1])
	}
	return out
}

// onlyToken implements ACLs. It is the one token that is predicted to write services.
type onlyToken string

func (onlyToken) Tokens() acl.AgentTokens { return acl.AgentTokens{Agent: "node"} }

func (t onlyToken) DeniesService(_ *state.Snapshot, secret, _ string) bool {
	return secret != string(t)
}

// replica is a single-node catalog with fault injection. Access its fields inside with; state needs no lock.
type replica struct {
	state *state.State

	mu    sync.Mutex
	index uint64
	// before sees each command and may fail it. lost fails a command after it was applied.
	before func(command.Command) error
	lost   error
	refuse string // ID of an instance whose registration in a batch is rejected
	log    []command.Command
}

func newReplica() *replica { return &replica{state: state.New()} }

func (r *replica) with(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// applied returns the number of applied commands.
func (r *replica) applied() (n int) {
	r.with(func() { n = len(r.log) })
	return n
}

func (r *replica) Apply(_ context.Context, c command.Command) (command.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.before != nil {
		if err := r.before(c); err != nil {
			return command.Result{}, err
		}
	}
	r.log = append(r.log, c)
	r.index++
	res, err := r.state.Apply(r.index, r.invalidate(c))
	if r.lost != nil {
		return command.Result{}, r.lost
	}
	return res, err
}

// invalidate replaces the registration of the instance r.refuse with an invalid one.
func (r *replica) invalidate(c command.Command) command.Command {
	batch, ok := c.(*command.Batch)
	if !ok || r.refuse == "" {
		return c
	}
	out := &command.Batch{}
	for _, c := range batch.Commands {
		if reg, ok := c.(*command.Register); ok && reg.Instance != nil && reg.Instance.ID == r.refuse {
			c = &command.Register{Node: catalog.Node{Name: "no address"}}
		}
		out.Commands = append(out.Commands, c)
	}
	return out
}
