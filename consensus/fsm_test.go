package consensus

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"muster/catalog/command"
	"muster/catalog/state"
)

// An undecodable entry comes from a newer version or a damaged disk.
func TestUndecodableCommandHaltsTheReplica(t *testing.T) {
	cfg := config(t.TempDir())
	r, st := leader(t, cfg)
	put(t, r, "before")
	newer := []byte{99, 1, '{', '}'}
	f := r.raft.Load().Apply(newer, 0)
	if err := f.Error(); err != nil {
		t.Fatal(err)
	}
	<-r.Failed()
	if err := r.Err(); !strings.Contains(err.Error(), "version 99") {
		t.Fatalf("Err: %v", err)
	}
	if at := st.Applied(); at >= f.Index() {
		t.Errorf("state went to %d, past the entry at %d", at, f.Index())
	}
	awaitLead(t, r, false)
	r.Close()

	cfg.Transport = listen()
	r, st = start(t, cfg)
	<-r.Failed()
	expectKeys(t, st, "before")
	if r.Ready() || r.IsLeader() {
		t.Error("a halted replica says it is ready")
	}
}

func TestHaltedFSM(t *testing.T) {
	var failures []error
	f := &fsm{state: state.New(), host: failureLog{list: &failures}}
	good, err := command.Encode(set("k"))
	if err != nil {
		t.Fatal(err)
	}
	got := f.ApplyBatch([]*raft.Log{
		{Index: 1, Type: raft.LogConfiguration},
		{Index: 2, Data: good},
		{Index: 3, Data: []byte("x")},
		{Index: 4, Data: good},
	})
	for i, ok := range []bool{true, true, false, false} {
		if _, fine := got[i].(applyResult); fine != ok {
			t.Errorf("response %d is %#v", i, got[i])
		}
	}
	if len(failures) != 1 || f.state.Applied() != 2 {
		t.Errorf("failures %v, state at %d", failures, f.state.Applied())
	}
	if _, err := f.Snapshot(); err == nil {
		t.Error("a halted fsm gave a snapshot")
	}
}

// failureLog is an fsmHost that collects failures.
type failureLog struct {
	offlineHost
	list *[]error
}

func (l failureLog) fail(err error) { *l.list = append(*l.list, err) }
