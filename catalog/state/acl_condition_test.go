package state

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// Two updates were compared with the same version of a row, by leaders of different terms.
func TestOnlyOneOfTwoConditionalUpdatesApplies(t *testing.T) {
	updates := map[string]func(text string, expected *uint64) command.Command{
		"a policy": func(text string, expected *uint64) command.Command {
			c := aclPolicy(1, "")
			c.SetPolicy.Description, c.Update, c.IfIndex = text, true, expected
			return c
		},
		"a token": func(text string, expected *uint64) command.Command {
			c := aclToken(2)
			c.SetToken.Description, c.Update, c.IfIndex = text, true, expected
			return c
		},
		"an auth method": func(text string, expected *uint64) command.Command {
			c := setMethod("jobs")
			c.SetMethod.Method.Description, c.IfIndex = text, expected
			return c
		},
		"a binding rule": func(text string, expected *uint64) command.Command {
			c := setRule("r", "jobs")
			c.SetRule.Description, c.Update, c.IfIndex = text, true, expected
			return c
		},
	}

	for name, update := range updates {
		// A server of the level before drops the condition, so all others must ignore it too.
		for level, secondApplies := range map[int]bool{catalog.LevelConditions: false, catalog.LevelConditions - 1: true} {
			s := New()
			apply(t, s, &command.SetLevel{Level: level, Lineage: catalog.Lineage{1}})
			apply(t, s, aclPolicy(1, ""), aclToken(2), setMethod("jobs"), setRule("r", "jobs"))
			read := s.Snapshot().ReplacedIndex(update("", nil))

			first, err := s.Apply(s.Applied()+1, logged(t, update("first", &read)))
			if err != nil || !first.OK {
				t.Fatalf("%s at level %d: the first update gives %+v, %v", name, level, first, err)
			}

			second, err := s.Apply(s.Applied()+1, logged(t, update("second", &read)))
			isStored := s.Snapshot().ReplacedIndex(update("", nil)) == s.Applied()
			if err != nil || second.OK != secondApplies || isStored != secondApplies {
				t.Errorf("%s at level %d: the second update gives %+v, %v, and is stored: %t", name, level, second, err, isStored)
			}
		}
	}
}
