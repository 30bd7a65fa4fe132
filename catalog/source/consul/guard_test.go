package consul

import (
	"testing"

	"muster/catalog"
)

func TestWritesToKeysOfConsul(t *testing.T) {
	txn := func(verb, key string) catalog.Command {
		return &catalog.Txn{Ops: []catalog.TxnOp{{KV: &catalog.TxnKV{Verb: verb, Key: []byte(key)}}}}
	}
	for name, c := range map[string]struct {
		command catalog.Command
		refused bool
	}{
		"set":                     {&catalog.SetKey{Key: []byte("app/x")}, true},
		"set elsewhere":           {&catalog.SetKey{Key: []byte("apple")}, false},
		"delete":                  {&catalog.DeleteKey{Key: []byte("app/x")}, true},
		"delete a tree around it": {&catalog.DeleteKey{Key: []byte("a"), Tree: true}, true},
		"delete a key before it":  {&catalog.DeleteKey{Key: []byte("a")}, false},
		"once":                    {&catalog.Once{Command: &catalog.SetKey{Key: []byte("app/x")}}, true},
		"batch":                   {&catalog.Batch{Commands: []catalog.Command{&catalog.SetKey{Key: []byte("b")}, &catalog.SetKey{Key: []byte("app/x")}}}, true},
		"lock":                    {txn("lock", "app/x"), true},
		"cas":                     {txn("cas", "app/x"), true},
		"delete-cas":              {txn("delete-cas", "app/x"), true},
		"delete-tree":             {txn("delete-tree", ""), true},
		"get":                     {txn("get", "app/x"), false},
		"a service":               {&catalog.Register{Node: catalog.Node{Name: "app/"}}, false},
	} {
		if _, is := Writes(c.command, []string{"other/", "app/"}); is != c.refused {
			t.Errorf("%s: refused %t", name, is)
		}
	}
}
