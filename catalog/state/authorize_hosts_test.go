package state

import (
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

func TestAHostChangesOnlyTheServicesOfItsNode(t *testing.T) {
	register := func(node, id string, checks ...*catalog.Check) *command.Register {
		return &command.Register{
			Node: catalog.Node{Name: node, Address: "10.0.0.1"}, SkipNodeUpdate: true,
			Instance: &catalog.Instance{ID: id, Name: "web"}, Checks: checks,
		}
	}
	observed := func(id string, status catalog.Status, deregisterAfter time.Duration) *command.Register {
		return register("b", id, &catalog.Check{
			ID: id, ServiceID: id, Status: status,
			Definition: &catalog.CheckDefinition{TCP: "10.0.0.1:80", DeregisterCriticalServiceAfter: deregisterAfter},
		})
	}

	s, callers := hostsState(t, catalog.Level)
	apply(t, s, register("a", "own"), observed("healthy", catalog.Passing, time.Minute),
		observed("failing", catalog.Critical, 0), observed("expiring", catalog.Critical, time.Minute))

	rules, err := acl.ParseRules(`node "a" { policy = "write" } service_prefix "" { policy = "write" }`)
	if err != nil {
		t.Fatal(err)
	}
	host := acl.Caller{AccessorID: callers["a"].AccessorID, Authorizer: acl.Compile(acl.Deny, rules)}
	program := acl.Caller{AccessorID: callers["operator"].AccessorID, Authorizer: host.Authorizer}

	for _, tt := range []struct {
		name    string
		command command.Command
		want    catalog.Code // for the host
	}{
		{"register on its node", register("a", "new"), ""},
		{"deregister on its node", &command.Deregister{Node: "a", ServiceID: "own"}, ""},
		{"observe another node", &command.Observe{Observer: "a", Node: "b", CheckID: "healthy", Status: catalog.Critical}, ""},
		{"remove what a failed check asks to remove", &command.Deregister{Node: "b", ServiceID: "expiring"}, ""},

		{"register on another node", register("b", "new"), catalog.Denied},
		{"replace an instance there", register("b", "healthy"), catalog.Denied},
		{"remove a healthy instance", &command.Deregister{Node: "b", ServiceID: "healthy"}, catalog.Denied},
		{"remove a failing instance", &command.Deregister{Node: "b", ServiceID: "failing"}, catalog.Denied},
		{"remove a check", &command.Deregister{Node: "b", CheckID: "failing"}, catalog.Denied},
		{"set a status", &command.SetStatus{Node: "b", CheckID: "healthy", Status: catalog.Critical}, catalog.Denied},
		{"remove an instance in a transaction", &command.Txn{Ops: []command.TxnOp{
			{Service: &command.TxnService{Verb: "delete", Instance: catalog.Instance{Node: "b", ID: "healthy"}}},
		}}, catalog.Denied},
	} {
		if err := Authorize(tt.command, s.Snapshot(), host); catalog.CodeOf(err) != tt.want {
			t.Errorf("a host wants to %s: got %v, want the code %q", tt.name, err, tt.want)
		}
		if err := Authorize(tt.command, s.Snapshot(), program); err != nil {
			t.Errorf("a program with the same rules may not %s: %v", tt.name, err)
		}
	}
}
