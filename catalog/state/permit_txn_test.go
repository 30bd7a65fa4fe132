package state

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// lacking tells of each error the operation and the permission.
func lacking(errs []command.TxnError) string {
	var out []string
	for _, e := range errs {
		_, what, _ := strings.Cut(e.What, " lacks permission '")
		out = append(out, fmt.Sprint(e.OpIndex, " ", strings.Replace(what, "' on", "", 1)))
	}
	return strings.Join(out, ", ")
}

func TestPermitTxn(t *testing.T) {
	node := func(verb string, n catalog.Node) command.TxnOp {
		return command.TxnOp{Node: &command.TxnNode{Verb: verb, Node: n}}
	}
	service := func(verb, id, name string) command.TxnOp {
		return command.TxnOp{Service: &command.TxnService{Verb: verb, Instance: catalog.Instance{Node: "n1", ID: id, Name: name}}}
	}
	check := func(verb, id, owner string) command.TxnOp {
		return command.TxnOp{Check: &command.TxnCheck{Verb: verb, Check: catalog.Check{Node: "n1", ID: id, ServiceID: owner, Status: catalog.Passing}}}
	}
	kv := func(verb, key string) command.TxnOp { return kvOp(verb, key, nil) }
	snap := guardedState(t).Snapshot()
	for _, tt := range []struct {
		rules   string
		ops     []command.TxnOp
		refused string // operations, and the end of what they lack
	}{
		{"", []command.TxnOp{kv("get", "a"), kv("get-tree", ""), kv("get-or-empty", "a"), node("get", catalog.Node{Name: "n1"}), service("get", "a", ""), check("get", "up", "")}, ""},
		{"", []command.TxnOp{kv("check-index", "a"), kv("check-session", "b"), kv("check-not-exists", "c")}, `0 key:read "a", 1 key:read "b", 2 key:write "c"`},
		{"key a write", []command.TxnOp{kv("set", "a"), kv("set", "b"), kv("get", "b"), kv("delete", "c")}, `1 key:write "b", 3 key:write "c"`},
		{"key_prefix a write, key ab read", []command.TxnOp{kv("delete-tree", "a"), kv("delete-tree", "ab"), kv("delete-tree", "ac")}, `0 key:write "a", 1 key:write "ab"`},
		{"key a read", []command.TxnOp{kv("lock", "a"), kv("unlock", "a"), kv("cas", "a"), kv("delete-cas", "a")}, `0 key:write "a", 1 key:write "a", 2 key:write "a", 3 key:write "a"`},
		{"node n3 write", []command.TxnOp{node("set", catalog.Node{Name: "n3", Address: "10.0.0.3"}), node("delete", catalog.Node{ID: queryID(1)})}, `1 node:write "n1"`},
		{"service web write", []command.TxnOp{service("set", "b", "web"), service("delete", "b", "web"), service("delete-cas", "a", "db")}, `0 service:write "db", 1 node:write "n1"`},
		{"service web write", []command.TxnOp{service("set", "c", "web"), check("set", "new", "c"), check("delete", "new", "")}, ""},
		{"service web write, node_prefix n write", []command.TxnOp{node("set", catalog.Node{ID: queryID(1), Name: "n3", Address: "10.0.0.1"}),
			{Service: &command.TxnService{Verb: "set", Instance: catalog.Instance{Node: "n3", ID: "b", Name: "web"}}}}, `1 service:write "db"`},
	} {
		err := Authorize(&command.Txn{Ops: tt.ops}, snap, callerWith(t, shorthand(tt.rules)))
		refusal, refused := errors.AsType[*TxnDeniedError](err)
		if _, denial := errors.AsType[*acl.PermissionError](err); refused != (tt.refused != "") || refused != denial || refused != (err != nil) {
			t.Errorf("%s: %v, want refused %q", tt.rules, err, tt.refused)
		}
		if refused && lacking(refusal.Errors) != tt.refused {
			t.Errorf("%s: refused %s, want %s", tt.rules, lacking(refusal.Errors), tt.refused)
		}
	}
}

func TestTxnAs(t *testing.T) {
	s := guardedState(t).Snapshot()
	for _, tt := range []struct {
		rules string
		ops   []command.TxnOp
		want  string // keys, then errors
	}{
		{"key app/a read", []command.TxnOp{kvOp("get", "app/a", nil), kvOp("get", "app/secret/b", nil), kvOp("get", "missing", nil)}, "app/a=@7 "},
		{"key_prefix '' read", []command.TxnOp{kvOp("get", "app/a", nil), kvOp("get", "missing", nil)}, `app/a=@7 1: key "missing" doesn't exist; `},
		{"key app/a read", []command.TxnOp{kvOp("get-tree", "", nil)}, "app/a=@7 "},
		{"key app/a read", []command.TxnOp{kvOp("check-not-exists", "app/a", nil)}, "0: Permission denied: token with AccessorID 'me' lacks permission 'key:write' on \"app/a\"; "},
	} {
		if got := renderTxn(s.As(callerWith(t, shorthand(tt.rules))).Txn(&command.Txn{Ops: tt.ops})); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.rules, got, tt.want)
		}
	}
}

// TestPermitBesideWrites has the race detector look: Permit tries transactions out on rows that the state goes on writing, and queries
// of one snapshot note together what they omit.
func TestPermitBesideWrites(t *testing.T) {
	s := guardedState(t)
	me := callerWith(t, shorthand("node_prefix '' write"))
	seen := s.Snapshot().As(me)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 200 {
				c := &command.Txn{Ops: []command.TxnOp{{Node: &command.TxnNode{Verb: "set", Node: catalog.Node{Name: "tried", Address: "10.0.0.7"}}}, {Node: &command.TxnNode{Verb: "delete", Node: catalog.Node{Name: "n1"}}}}}
				if err := Authorize(c, s.Snapshot(), me); err != nil {
					t.Error(err)
				}
				if seen.Pairs("app/"); !seen.Omitted() {
					t.Error("nothing was omitted")
				}
			}
		})
	}
	for range 500 {
		apply(t, s, instance("n1", "10.0.0.1", "a", "web"), &command.Deregister{Node: "n1", ServiceID: "a"})
	}
	readers.Wait()
	if snap := s.Snapshot(); snap.Node("tried") != nil || snap.Node("n1") == nil {
		t.Error("what was tried out has come into the state")
	}
}
