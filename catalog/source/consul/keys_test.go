package consul

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

func someKeys(n int) map[string]value {
	out := map[string]value{}
	for i := range n {
		out[fmt.Sprintf("app/%02d", i)] = value{Value: []byte("x")}
	}
	return out
}

// Consul loses some of 20 keys. The test counts how many muster keeps.
func TestLostKeys(t *testing.T) {
	for _, tc := range []struct {
		name   string
		left   int
		resets int
		after  time.Duration
		want   int
		says   string
	}{
		{"a few are deleted", 15, 0, 0, 15, ""},
		{"most are missing at once", 2, 0, 0, 20, "18 of 20 keys"},
		{"for long", 2, 0, SettleTime + time.Second, 2, ""},
		{"one is missing after a restore", 19, 1, 0, 20, "1 of 20 keys"},
		{"all are missing", 0, 0, 0, 20, "has none"},
		{"for ever", 0, 0, 1000 * time.Hour, 20, "has none"},
	} {
		b := newTable(t)
		k := &keyCopier{KeyPrefix: KeyPrefix{"app/", OwnerConsul}, musterSide: &musterSide{applyTo{b}, b.state.Snapshot}, lossGuard: lossGuard{settle: SettleTime}}
		now, reported := time.Now(), ""
		copyAll := func(theirs, resets int, at time.Time) {
			pairs, _ := b.state.Snapshot().Pairs("app/")
			held, err := k.copy(t.Context(), someKeys(theirs), ourKeys(pairs), resets, at)
			if err != nil {
				t.Fatal(err)
			}
			if reported = ""; held != nil {
				reported = held.Error()
			}
		}
		copyAll(20, 0, now)
		copyAll(tc.left, tc.resets, now)
		copyAll(tc.left, tc.resets, now.Add(tc.after))
		if pairs, _ := b.state.Snapshot().Pairs("app/"); len(pairs) != tc.want || !strings.Contains(reported, tc.says) || tc.says == "" && reported != "" {
			t.Errorf("%s: %d keys, status %q; want %d, %q", tc.name, len(pairs), reported, tc.want, tc.says)
		}
	}
}

func TestWritesToKeysOfConsul(t *testing.T) {
	txn := func(verb, key string) command.Command {
		return &command.Txn{Ops: []command.TxnOp{{KV: &command.TxnKV{Verb: verb, Key: []byte(key)}}}}
	}
	for name, c := range map[string]struct {
		command command.Command
		refused bool
	}{
		"set":                     {&command.SetKey{Key: []byte("app/x")}, true},
		"set elsewhere":           {&command.SetKey{Key: []byte("apple")}, false},
		"delete":                  {&command.DeleteKey{Key: []byte("app/x")}, true},
		"delete a tree around it": {&command.DeleteKey{Key: []byte("a"), Tree: true}, true},
		"delete a key before it":  {&command.DeleteKey{Key: []byte("a")}, false},
		"once":                    {&command.Once{Command: &command.SetKey{Key: []byte("app/x")}}, true},
		"batch":                   {&command.Batch{Commands: []command.Command{&command.SetKey{Key: []byte("b")}, &command.SetKey{Key: []byte("app/x")}}}, true},
		"lock":                    {txn("lock", "app/x"), true},
		"cas":                     {txn("cas", "app/x"), true},
		"delete-cas":              {txn("delete-cas", "app/x"), true},
		"delete-tree":             {txn("delete-tree", ""), true},
		"get":                     {txn("get", "app/x"), false},
		"a service":               {&command.Register{Node: catalog.Node{Name: "app/"}}, false},
	} {
		if _, is := Writes(c.command, []string{"other/", "app/"}); is != c.refused {
			t.Errorf("%s: refused %t", name, is)
		}
	}
}
