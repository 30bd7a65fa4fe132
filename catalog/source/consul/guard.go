package consul

import (
	"slices"
	"strings"

	"muster/catalog/command"
)

// Writes returns the first of prefixes that a command writes to, if any.
func Writes(c command.Command, prefixes []string) (prefix string, is bool) {
	if len(prefixes) == 0 {
		return "", false
	}
	in := func(key []byte, tree bool) {
		i := slices.IndexFunc(prefixes, func(p string) bool {
			return strings.HasPrefix(string(key), p) || tree && strings.HasPrefix(p, string(key))
		})
		if i >= 0 && !is {
			prefix, is = prefixes[i], true
		}
	}
	switch c := c.(type) {
	case *command.Once:
		return Writes(c.Command, prefixes)
	case *command.Batch:
		for _, sub := range c.Commands {
			if prefix, is := Writes(sub, prefixes); is {
				return prefix, true
			}
		}
	case *command.SetKey:
		in(c.Key, false)
	case *command.DeleteKey:
		in(c.Key, c.Tree)
	case *command.Txn:
		for _, op := range c.Ops {
			if op.KV != nil && (op.KV.Verb == "lock" || op.KV.Verb == "unlock" || op.KV.Verb == "set" || op.KV.Verb == "cas" || strings.HasPrefix(op.KV.Verb, "delete")) {
				in(op.KV.Key, op.KV.Verb == "delete-tree")
			}
		}
	}
	return prefix, is
}
