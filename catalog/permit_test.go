package catalog

import (
	"errors"
	"strings"
	"testing"

	"muster/catalog/acl"
)

// callerWith returns a caller whose token has rules, and nothing else.
func callerWith(t testing.TB, rules string) acl.Caller {
	t.Helper()
	parsed, err := acl.ParseRules(rules)
	if err != nil {
		t.Fatal(err)
	}
	return acl.Caller{AccessorID: "me", Authorizer: acl.Compile(acl.Deny, parsed)}
}

// shorthand spells rules such as "key_prefix app/ write, operator read" as HCL.
func shorthand(text string) string {
	var rules strings.Builder
	for rule := range strings.SplitSeq(text, ", ") {
		switch words := strings.Fields(rule); len(words) {
		case 2:
			rules.WriteString(words[0] + ` = "` + words[1] + "\"\n")
		case 3:
			rules.WriteString(words[0] + ` "` + strings.Trim(words[1], "'") + `" { policy = "` + words[2] + "\" }\n")
		}
	}
	return rules.String()
}

const everything = "key_prefix '' write, node_prefix '' write, service_prefix '' write, session_prefix '' write, event_prefix '' write, " +
	"query_prefix '' write, agent_prefix '' write, acl write, operator write, keyring write"

// guardedState has node n1 with web and db, node n2 with web, and a row of everything else that has an owner.
func guardedState(t testing.TB) *State {
	s := New()
	n1 := Node{ID: queryID(1), Name: "n1", Address: "10.0.0.1"}
	apply(t, s,
		&SetLevel{Level: Level, Lineage: Lineage{1}},
		&Register{Node: n1, Checks: []*Check{{ID: SerfHealth, Status: Passing}}},
		&Register{Node: n1, Instance: &Instance{ID: "a", Name: "web"}, Checks: []*Check{{ID: "up", ServiceID: "a", Status: Passing}}},
		&Register{Node: n1, Instance: &Instance{ID: "b", Name: "db"}},
		instance("n2", "10.0.0.2", "a", "web"),
		session("s1", func(s *Session) { s.Node = "n1" }),
		&SetKey{Key: []byte("app/a")}, &SetKey{Key: []byte("app/secret/b")},
		&SetPreparedQuery{Query: PreparedQuery{ID: queryID(1), Name: "q", Service: ServiceQuery{Service: "web"}}},
		&SetPreparedQuery{Query: PreparedQuery{ID: queryID(2), Service: ServiceQuery{Service: "web"}}},
	)
	return s
}

func TestPermit(t *testing.T) {
	n1, n3 := Node{Name: "N1"}, Node{Name: "n3", Address: "10.0.0.3"}
	same := Node{Name: "N1", Address: "10.0.0.1"}
	key := func(key string, tree bool) Command { return &DeleteKey{Key: []byte(key), Tree: tree} }
	on := func(n Node, id, name string, checks ...*Check) Command {
		return &Register{Node: n, SkipNodeUpdate: n.Address == "", Instance: &Instance{ID: id, Name: name}, Checks: checks}
	}
	checks := func(checks ...*Check) Command { return &Register{Node: n1, SkipNodeUpdate: true, Checks: checks} }
	query := func(id int, name string) Command {
		return &SetPreparedQuery{Query: PreparedQuery{ID: queryID(id), Name: name}, Update: true}
	}
	state := guardedState(t)
	apply(t, state, &Register{Node: Node{Name: "n2"}, SkipNodeUpdate: true, Checks: []*Check{{ID: ServiceMaintenancePrefix + "a", ServiceID: "a", Status: Critical}}})
	snap := state.Snapshot()
	for _, tt := range []struct {
		name    string
		command Command
		rules   string
		lacks   string // empty: permitted
	}{
		{"a key", &SetKey{Key: []byte("app/a")}, "key_prefix app/ write", ""},
		{"a key beside the prefix", &SetKey{Key: []byte("apple")}, "key_prefix app/ write", `key:write' on "apple"`},
		{"a lock needs no session", &SetKey{Key: []byte("app/a"), Acquire: "s1"}, "key_prefix app/ write", ""},
		{"a key and its tree", key("app/", true), "key_prefix app/ write", ""},
		{"a tree around a rule", key("app/", true), "key_prefix app/ write, key_prefix app/secret/ read", `key:write' on "app/"`},
		{"a tree beyond the prefix", key("ap", true), "key_prefix app/ write", `key:write' on "ap"`},
		{"a tree with write on its name alone", key("app/", true), "key app/ write", `key:write' on "app/"`},

		{"a new node", &Register{Node: n3}, "node n3 write", ""},
		{"a new node for a service", on(n3, "a", "web"), "service web write", `node:write' on "n3"`},
		{"a node that is the same", on(same, "c", "web"), "service web write", ""},
		{"a node that moves", on(Node{Name: "n1", Address: "10.0.0.9"}, "c", "web"), "service web write", `node:write' on "n1"`},
		{"a node that is renamed", &Register{Node: Node{ID: queryID(1), Name: "n3"}}, "node n3 write", `node:write' on "n1"`},
		{"a node that takes a name", &Register{Node: Node{ID: queryID(1), Name: "n2"}}, "node n1 write", `node:write' on "n2"`},
		{"the ID of another service", on(n1, "b", "web"), "service web write", `service:write' on "db"`},
		{"the ID of another service, renamed", on(Node{ID: queryID(1), Name: "n3"}, "b", "web"), "service web write, node_prefix n write", `service:write' on "db"`},
		{"another case", on(n1, "a", "WEB"), "service Web write", ""},
		{"a denied name in another case", on(n1, "c", "DB"), "service_prefix '' write, service db deny", `service:write' on "DB"`},
		{"a check of the new service", on(n1, "c", "web", &Check{ID: "k", ServiceID: "c"}), "service web write", ""},
		{"a check of the node beside it", on(n1, "c", "web", &Check{ID: "k"}), "service web write", `node:write' on "N1"`},
		{"a check of a service", checks(&Check{ID: "k", ServiceID: "a"}), "service web write", ""},
		{"a check of another service", checks(&Check{ID: "k", ServiceID: "b"}), "service web write", `service:write' on "db"`},
		{"a check of no service", checks(&Check{ID: "k", ServiceID: "z"}), "service web write", `node:write' on "N1"`},
		{"the check of another service", checks(&Check{ID: "up", ServiceID: "b"}), "service db write", `service:write' on "web"`},
		{"the check of the node", checks(&Check{ID: SerfHealth, ServiceID: "a"}), "service web write", `node:write' on "N1"`},

		{"a node leaves", &Deregister{Node: "n1"}, "service_prefix '' write", `node:write' on "n1"`},
		{"a service leaves", &Deregister{Node: "n1", ServiceID: "a"}, "service web write", ""},
		{"a service leaves with its node's token", &Deregister{Node: "n1", ServiceID: "a"}, "node n1 write", ""},
		{"another service leaves", &Deregister{Node: "n1", ServiceID: "b"}, "service web write", `node:write' on "n1"`},
		{"another service leaves that may be read", &Deregister{Node: "n1", ServiceID: "b"}, "service db read", `service:write' on "db"`},
		{"an unknown service leaves", &Deregister{Node: "n1", ServiceID: "z"}, "service web write", `node:write' on "n1"`},
		{"a check leaves", &Deregister{Node: "n1", CheckID: "up"}, "service web write", ""},
		{"a check leaves with its node's token", &Deregister{Node: "n1", CheckID: "up"}, "node n1 write", `service:write' on "web"`},
		{"maintenance ends with the node's token", &Deregister{Node: "n2", CheckID: ServiceMaintenancePrefix + "a"}, "node n2 write", `service:write' on "web"`},
		{"a check of the node leaves", &Deregister{Node: "n1", CheckID: SerfHealth}, "service web write", `node:write' on "n1"`},

		{"a verdict", &SetStatus{Node: "n1", CheckID: "up"}, "service web write", ""},
		{"a verdict with the node's token", &SetStatus{Node: "n1", CheckID: "up"}, "node n1 write", ""},
		{"a verdict with another node's token", &SetStatus{Node: "n1", CheckID: "up"}, "node n2 write", `service:write' on "web"`},
		{"a verdict on maintenance", &SetStatus{Node: "n2", CheckID: ServiceMaintenancePrefix + "a"}, "node n2 write", `service:write' on "web"`},
		{"a verdict on the node", &SetStatus{Node: "n1", CheckID: SerfHealth}, "service web write", `node:write' on "n1"`},
		{"an observer abstains", &Observe{Node: "n1", CheckID: "up", Observer: "n2"}, "node n2 write", ""},
		{"an observer", &Observe{Node: "n1", CheckID: "up", Observer: "n2", Status: Critical}, "node n2 write, service web read", ""},
		{"an observer of a hidden service", &Observe{Node: "n1", CheckID: "up", Observer: "n2", Status: Critical}, "node n2 write", `service:read' on "web"`},
		{"an observer of its node", &Observe{Node: "n1", CheckID: SerfHealth, Observer: "n2", Status: Critical}, "node n2 write, service web read", `service:read' on "db"`},
		{"an observer under a false name", &Observe{Node: "n1", CheckID: "up", Observer: "n2"}, "node n1 write, service web write", `node:write' on "n2"`},
		{"an own verdict", &Observe{Node: "n1", CheckID: "up", Observer: "N1"}, "service web write", ""},
		{"coordinates", &UpdateCoordinates{Updates: []NodeCoordinate{{Node: "n1"}, {Node: "n2"}}}, "node n1 write", `node:write' on "n2"`},

		{"a session", &CreateSession{Session{Node: "n1"}}, "session n1 write", ""},
		{"a session elsewhere", &CreateSession{Session{Node: "n2"}}, "session n1 write", `session:write' on "n2"`},
		{"the end of a session", &DestroySession{"s1"}, "session n2 write", `session:write' on "n1"`},
		{"the end of no session", &DestroySession{"s9"}, "", ""},
		{"an event", &FireEvent{Name: "deploy"}, "event deploy write", ""},
		{"an order to agents", &FireEvent{Name: ExecEvent}, "event deploy write", `event:write' on "_rexec"`},

		{"a query", query(1, "q"), "query q write", ""},
		{"a query gets a name", query(1, "mine"), "query mine write", `query:write' on "q"`},
		{"a query loses its name", query(1, ""), "query mine write", `query:write' on "q"`},
		{"a query known by its ID", query(2, ""), "", ""},
		{"a template for all names", &SetPreparedQuery{Query: PreparedQuery{Template: &QueryTemplate{}}}, "query q write", `query:write'`},
		{"a query that says it was checked", &SetPreparedQuery{Checked: true}, "query_prefix '' write", `operator:write'`},
		{"a query with the hash of a token", &SetPreparedQuery{Query: PreparedQuery{TokenHash: &acl.SecretHash{}}, Checked: true}, "operator write", `acl:write'`},
		{"a query deleted", &DeletePreparedQuery{queryID(1)}, "query mine write", `query:write' on "q"`},

		{"a token", aclToken(1), "acl read, operator write", `acl:write'`},
		{"the first token", &ChangeACL{Change: acl.Change{SetToken: &acl.Token{}, Bootstrap: true}}, "", `acl:write'`},
		{"the first token again", &ChangeACL{Change: acl.Change{SetToken: &acl.Token{}, Bootstrap: true, Reset: 7}}, "", `acl:write'`},
		{"a deletion called bootstrap", &ChangeACL{Change: acl.Change{DeleteToken: "x", Bootstrap: true}}, "", `acl:write'`},

		{"one of a batch", &Batch{[]Command{&SetKey{Key: []byte("a")}, &SetKey{Key: []byte("b")}}}, "key a write", `key:write' on "b"`},
		{"once", once(1, &SetKey{Key: []byte("b")}), "key a write", `key:write' on "b"`},
	} {
		err := Authorize(tt.command, snap, callerWith(t, shorthand(tt.rules)))
		lack, refused := errors.AsType[*acl.PermissionError](err)
		switch {
		case tt.lacks == "" && err != nil:
			t.Errorf("%s: %v", tt.name, err)
		case tt.lacks != "" && (!refused || CodeOf(err) != Denied || err.Error() != lack.Error() || !strings.Contains(err.Error(), tt.lacks)):
			t.Errorf("%s: %v, want it to lack %s", tt.name, err, tt.lacks)
		}
		if err := Authorize(tt.command, snap, callerWith(t, shorthand(everything))); err != nil {
			t.Errorf("%s, by who may do everything: %v", tt.name, err)
		}
	}
}

func TestOlderAgentRemovesChecks(t *testing.T) {
	snap, remove := guardedState(t).Snapshot(), &Deregister{Node: "n1", CheckID: "up"}
	for rules, want := range map[string]Code{"node n1 write": "", "node n2 write": Denied} {
		if err := AuthorizeAgent(remove, snap, callerWith(t, shorthand(rules)), func(string) bool { return true }); CodeOf(err) != want {
			t.Errorf("%s: %v", rules, err)
		}
	}
}

// TestPermitDecidesEveryKind fails for a kind of command that Permit does not know.
func TestPermitDecidesEveryKind(t *testing.T) {
	free := map[kind]string{ // that a caller without permissions may commit while they are empty
		kindBatch: "holds nothing", kindTxn: "holds nothing", kindUpdateCoordinates: "holds nothing",
		kindDestroySession: "of no session", kindSetPreparedQuery: "without a name", kindDeletePreparedQuery: "without a name",
	}
	snap, known := New().Snapshot(), 0
	for k := range kind(255) {
		c := newCommand(k)
		if c == nil {
			continue
		}
		known++
		if o, is := c.(*Once); is {
			o.Command = &SetKey{}
		}
		if err := Authorize(c, snap, callerWith(t, shorthand(everything))); err != nil {
			t.Errorf("%T: %v", c, err)
		}
		err := Authorize(c, snap, callerWith(t, ""))
		if _, refused := errors.AsType[*acl.PermissionError](err); refused == (free[k] != "") {
			t.Errorf("%T without a permission: %v", c, err)
		}
	}
	if known < 20 {
		t.Errorf("there are %d kinds of commands", known)
	}
}

type strange struct{ Command }

func TestPermitRefusesTheUnknown(t *testing.T) {
	for _, c := range []Command{nil, strange{}, &Once{}, &Batch{[]Command{strange{}}}} {
		if err := Authorize(c, New().Snapshot(), callerWith(t, shorthand(everything))); CodeOf(err) != Denied {
			t.Errorf("%T: %v", c, err)
		}
	}
}
