package state

import (
	"testing"

	"muster/catalog/command"
)

// An empty command may be invalid, but only one that dispatch lacks stops the state.
func TestEveryCommandApplies(t *testing.T) {
	for _, c := range command.All() {
		s := New()
		if _, err := s.Apply(1, c); s.Applied() != 1 {
			t.Errorf("%T: the state is at index %d: %v", c, s.Applied(), err)
		}
	}
}
