package state

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/command"
)

func TestEveryCommandHasAFunctionAndAPermission(t *testing.T) {
	for _, c := range command.All() {
		if once, is := c.(*command.Once); is {
			once.Command = &command.Batch{}
		}
		s := New()
		if err := Authorize(c, s.Snapshot(), acl.Recovery("n1")); strings.Contains(fmt.Sprint(err), "no permission covers") {
			t.Error(err)
		}
		_, _ = s.Apply(1, c) // an empty command may be invalid, but one without a function panics
	}
}
