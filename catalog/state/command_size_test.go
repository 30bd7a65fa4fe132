package state

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestEncodeEntryRefusesLargeRows(t *testing.T) {
	long, escaped := strings.Repeat("x", 500_000), strings.Repeat("<", 360_000)
	node := catalog.Node{Name: "n", Address: "10.0.0.1"}
	service := func(tag string) *catalog.Instance {
		return &catalog.Instance{Node: "n", ID: "web", Name: "web", Tags: []string{tag}}
	}
	for _, tc := range []struct {
		name    string
		command command.Command
		want    string // "": accepted
	}{
		{"largest value", &command.SetKey{Key: []byte("k"), Value: make([]byte, catalog.MaxValueBytes)}, ""},
		{"large rows, each within the limit", &command.Register{Node: node, Instance: service(long), Checks: []*catalog.Check{{ID: "a", Notes: long}, {ID: "b", Notes: long}}}, ""},
		{"tag", &command.Register{Node: node, Instance: service(escaped)}, `service "web"`},
		{"notes", &command.Register{Node: node, Checks: []*catalog.Check{{ID: "k", Notes: escaped}}}, `check "k"`},
		{"node meta", &command.Register{Node: catalog.Node{Name: "n", Meta: map[string]string{"m": escaped}}}, `node "n"`},
		{"output", &command.SetStatus{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"observed output", &command.Observe{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"tag in a transaction", &command.Txn{Ops: []command.TxnOp{{Service: &command.TxnService{Verb: "set", Instance: *service(escaped)}}}}, `service "web"`},
		{"notes in a transaction", &command.Txn{Ops: []command.TxnOp{{Check: &command.TxnCheck{Verb: "set", Check: catalog.Check{ID: "k", Notes: escaped}}}}}, `check "k"`},
		{"node in a transaction", &command.Txn{Ops: []command.TxnOp{{Node: &command.TxnNode{Verb: "set", Node: catalog.Node{Name: "n", Address: escaped}}}}}, `node "n"`},
		{"in a batch in a once", &command.Once{Command: &command.Batch{Commands: []command.Command{&command.Register{Node: node, Instance: service(escaped)}, &command.Deregister{Node: "n"}}}}, `service "web"`},
		{"command", &command.SetKey{Key: []byte("k"), Value: make([]byte, command.MaxCommandBytes)}, "command is too large"},
	} {
		_, err := command.EncodeEntry(tc.command)
		if (err == nil) != (tc.want == "") || err != nil && (catalog.CodeOf(err) != catalog.TooLarge || !strings.HasPrefix(err.Error(), tc.want)) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
	}
}

// Older versions accepted a tag and notes that make a check of over 4 MiB together.
func TestLargeStoredRowIsRead(t *testing.T) {
	text := strings.Repeat("<", 360_000)
	s := New()
	if _, err := s.Apply(1, &command.Register{
		Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web", Tags: []string{text}},
		Checks: []*catalog.Check{{ID: "k", ServiceID: "web", Status: catalog.Passing, Notes: text}},
	}); err != nil {
		t.Fatal(err)
	}
	var saved bytes.Buffer
	if err := s.Snapshot().Persist(&saved); err != nil {
		t.Fatal(err)
	}
	restored := New()
	if err := restored.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	if k := restored.Snapshot().check("n", "k"); k == nil || k.Notes != text || k.ServiceTags[0] != text {
		t.Error("the check did not come back whole")
	}
}

func TestUnreadableRowIsNotWritten(t *testing.T) {
	err := New().Snapshot().persist(io.Discard, func(p *persister) { p.record(recordNode, strings.Repeat("<", maxRecordBytes/6+1)) })
	if err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("persist: %v, want an error that names the limit", err)
	}
}
