package state

import (
	"fmt"
	"testing"

	"muster/catalog/command"
)

// TestWritingTheSameIsNoChange: it succeeds, wakes nobody and leaves the ModifyIndex alone.
func TestWritingTheSameIsNoChange(t *testing.T) {
	set := func(adjust func(*command.SetKey)) *command.SetKey {
		c := &command.SetKey{Key: []byte("k"), Value: []byte("v"), Flags: 7}
		adjust(c)
		return c
	}
	txn := func(kv command.TxnKV) *command.Txn {
		kv.Key, kv.Value, kv.Flags = []byte("k"), []byte("v"), 7
		return &command.Txn{Ops: []command.TxnOp{{KV: &kv}}}
	}
	for level, changes := range []bool{true, false} { // before level 1, every write is a change
		for name, tc := range map[string]struct {
			write   func(index uint64) command.Command
			changes bool
		}{
			"put":           {func(uint64) command.Command { return set(func(*command.SetKey) {}) }, changes},
			"cas":           {func(i uint64) command.Command { return set(func(c *command.SetKey) { c.CAS, c.Index = true, i }) }, changes},
			"acquire":       {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Acquire = "a" }) }, changes},
			"set in a txn":  {func(uint64) command.Command { return txn(command.TxnKV{Verb: "set"}) }, changes},
			"cas in a txn":  {func(i uint64) command.Command { return txn(command.TxnKV{Verb: "cas", Index: i}) }, changes},
			"lock in a txn": {func(uint64) command.Command { return txn(command.TxnKV{Verb: "lock", Session: "a"}) }, changes},
			"other value":   {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Value = []byte("w") }) }, true},
			"other flags":   {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Flags = 8 }) }, true},
			"release":       {func(uint64) command.Command { return set(func(c *command.SetKey) { c.Release = "a" }) }, true},
		} {
			t.Run(fmt.Sprintf("level %d, %s", level, name), func(t *testing.T) {
				s := newScript(t, nodeWithChecks("n1"), session("a", nil), set(func(c *command.SetKey) { c.Acquire = "a" }))
				if level > 0 {
					s.do(&command.SetLevel{Level: level})
				}
				was, mark := s.state.Snapshot().Pair("k")
				_, all := s.state.Snapshot().Pairs("")
				if !s.do(tc.write(was.ModifyIndex)) {
					t.Error("refused")
				}
				if is := s.pair("k"); (is.ModifyIndex != was.ModifyIndex) != tc.changes || is.LockIndex != 1 {
					t.Errorf("was %+v, is %+v", *was, is)
				}
				if fired(mark.Changed) != tc.changes || fired(all.Changed) != tc.changes {
					t.Errorf("woken: %v, %v, want %v", fired(mark.Changed), fired(all.Changed), tc.changes)
				}
				if _, now := s.state.Snapshot().Pairs(""); (now.Index != all.Index) != tc.changes {
					t.Errorf("the index went from %d to %d", all.Index, now.Index)
				}
			})
		}
	}
}
