package catalog

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestEncodeEntryRefusesLargeRows(t *testing.T) {
	long, escaped := strings.Repeat("x", 500_000), strings.Repeat("<", 360_000)
	node := Node{Name: "n", Address: "10.0.0.1"}
	service := func(tag string) *Instance { return &Instance{Node: "n", ID: "web", Name: "web", Tags: []string{tag}} }
	for _, tc := range []struct {
		name    string
		command Command
		want    string // "": accepted
	}{
		{"largest value", &SetKey{Key: []byte("k"), Value: make([]byte, MaxValueBytes)}, ""},
		{"large rows, each within the limit", &Register{Node: node, Instance: service(long), Checks: []*Check{{ID: "a", Notes: long}, {ID: "b", Notes: long}}}, ""},
		{"tag", &Register{Node: node, Instance: service(escaped)}, `service "web"`},
		{"notes", &Register{Node: node, Checks: []*Check{{ID: "k", Notes: escaped}}}, `check "k"`},
		{"node meta", &Register{Node: Node{Name: "n", Meta: map[string]string{"m": escaped}}}, `node "n"`},
		{"output", &SetStatus{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"observed output", &Observe{CheckID: "k", Output: escaped}, `result of check "k"`},
		{"tag in a transaction", &Txn{Ops: []TxnOp{{Service: &TxnService{"set", *service(escaped)}}}}, `service "web"`},
		{"notes in a transaction", &Txn{Ops: []TxnOp{{Check: &TxnCheck{"set", Check{ID: "k", Notes: escaped}}}}}, `check "k"`},
		{"node in a transaction", &Txn{Ops: []TxnOp{{Node: &TxnNode{"set", Node{Name: "n", Address: escaped}}}}}, `node "n"`},
		{"in a batch in a once", &Once{Command: &Batch{Commands: []Command{&Register{Node: node, Instance: service(escaped)}, &Deregister{Node: "n"}}}}, `service "web"`},
		{"command", &SetKey{Key: []byte("k"), Value: make([]byte, MaxCommandBytes)}, "command is too large"},
	} {
		_, err := EncodeEntry(tc.command)
		if (err == nil) != (tc.want == "") || err != nil && (CodeOf(err) != TooLarge || !strings.HasPrefix(err.Error(), tc.want)) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
	}
}

// Older versions accepted a tag and notes that make a check of over 4 MiB together.
func TestLargeStoredRowIsRead(t *testing.T) {
	text := strings.Repeat("<", 360_000)
	s := New()
	if _, err := s.Apply(1, &Register{
		Node: Node{Name: "n", Address: "10.0.0.1"}, Instance: &Instance{ID: "web", Name: "web", Tags: []string{text}},
		Checks: []*Check{{ID: "k", ServiceID: "web", Status: Passing, Notes: text}},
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
