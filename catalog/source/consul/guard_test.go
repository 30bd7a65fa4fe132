package consul

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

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
