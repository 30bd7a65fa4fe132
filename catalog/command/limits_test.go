package command

import (
	"strings"
	"testing"

	"muster/catalog"
)

func TestEncodeEntryRefusesLargeRows(t *testing.T) {
	long, escaped := strings.Repeat("x", 500_000), strings.Repeat("<", 360_000)
	node := catalog.Node{Name: "n", Address: "10.0.0.1"}
	service := func(tag string) *catalog.Instance {
		return &catalog.Instance{Node: "n", ID: "web", Name: "web", Tags: []string{tag}}
	}
	for _, tc := range []struct {
		name    string
		command Command
		want    string // "": accepted
	}{
		{"largest value", &SetKey{Key: []byte("k"), Value: make([]byte, catalog.MaxValueBytes)}, ""},
		{"large rows, each within the limit", &Register{Node: node, Instance: service(long), Checks: []*catalog.Check{{ID: "a", Notes: long}, {ID: "b", Notes: long}}}, ""},
		{"tag", &Register{Node: node, Instance: service(escaped)}, `service "web"`},
		{"notes", &Register{Node: node, Checks: []*catalog.Check{{ID: "k", Notes: escaped}}}, `check "k"`},
		{"node meta", &Register{Node: catalog.Node{Name: "n", Meta: map[string]string{"m": escaped}}}, `node "n"`},
		{"output", &SetStatus{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"observed output", &Observe{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"tag in a transaction", &Txn{Ops: []TxnOp{{Service: &TxnService{Verb: "set", Instance: *service(escaped)}}}}, `service "web"`},
		{"notes in a transaction", &Txn{Ops: []TxnOp{{Check: &TxnCheck{Verb: "set", Check: catalog.Check{ID: "k", Notes: escaped}}}}}, `check "k"`},
		{"node in a transaction", &Txn{Ops: []TxnOp{{Node: &TxnNode{Verb: "set", Node: catalog.Node{Name: "n", Address: escaped}}}}}, `node "n"`},
		{"in a batch in a once", &Once{Command: &Batch{Commands: []Command{&Register{Node: node, Instance: service(escaped)}, &Deregister{Node: "n"}}}}, `service "web"`},
		{"command", &SetKey{Key: []byte("k"), Value: make([]byte, MaxCommandBytes)}, "command is too large"},
	} {
		_, err := EncodeEntry(tc.command)
		if (err == nil) != (tc.want == "") || err != nil && (catalog.CodeOf(err) != catalog.TooLarge || !strings.HasPrefix(err.Error(), tc.want)) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
	}
}

func TestRequestsAreLimitedInTagRules(t *testing.T) {
	for _, tc := range []struct {
		name  string
		carry func(catalog.Instance) Command
	}{
		{"a registration", func(i catalog.Instance) Command { return &Register{Instance: &i} }},
		{"a batch in a once", func(i catalog.Instance) Command {
			return &Once{Command: &Batch{Commands: []Command{&Deregister{Node: "n"}, &Register{Instance: &i}}}}
		}},
		{"a transaction", func(i catalog.Instance) Command {
			return &Txn{Ops: []TxnOp{{Service: &TxnService{Verb: "set", Instance: i}}}}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withRules := func(n int) Command {
				return tc.carry(catalog.Instance{ID: "db", TagRules: make([]catalog.TagRule, n)})
			}

			if err := WithinRequestLimits(withRules(catalog.MaxTagRules)); err != nil {
				t.Errorf("as many rules as an agent accepts are refused: %v", err)
			}

			const want = `service "db" has 17 tag rules, the limit is 16`
			err := WithinRequestLimits(withRules(catalog.MaxTagRules + 1))
			if catalog.CodeOf(err) != catalog.TooLarge || err.Error() != want {
				t.Errorf("one more rule gives %v, want %q", err, want)
			}
		})
	}
}
