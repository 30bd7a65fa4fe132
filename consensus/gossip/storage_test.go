package gossip

import "testing"

// An agent whose start fails, or that waits for its address, closes a pool that never ran.
func TestAPoolThatNeverRanKeepsTheSavedMembers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		dir := t.TempDir()
		pools := form(t, network.agent("a", withDir(dir)), network.agent("b"))
		stop(t, pools[0])

		unused, err := New(network.agent("a", withDir(dir)))
		if err != nil {
			t.Fatal(err)
		}
		stop(t, unused)

		if saved := SavedMembers(dir); len(saved) != 1 || saved[0].Name != "b" || saved[0].Addr != pools[1].Addr().Addr() {
			t.Errorf("the saved members are %+v, want b", saved)
		}
	})
}
