package timeline

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/catalog/command"
)

// The timeline runs in the goroutine that applies commands, so it must not read a node's checks again for each of its
// instances. Reading a row allocates, so the allocated bytes stand for the work.
func TestTheFailureOfACrowdedNodeCostsLinearWork(t *testing.T) {
	const small, large, allowedGrowth = 50, 200, 6.5

	synctest.Test(t, func(t *testing.T) {
		growth := bytesToFailNode(t, large) / bytesToFailNode(t, small)
		if growth > allowedGrowth {
			t.Errorf("four times the checks and instances allocate %.1f times as much", growth)
		}
	})
}

// bytesToFailNode returns what the failure of one check allocates, on a node with n checks and n instances.
func bytesToFailNode(t *testing.T, n int) float64 {
	var crowd command.Batch
	for k := range n {
		crowd.Commands = append(crowd.Commands, &command.Register{
			Node:     catalog.Node{Name: "n", Address: "10.0.0.1"},
			Instance: &catalog.Instance{ID: fmt.Sprint("i", k), Name: "web"},
			Checks:   []*catalog.Check{{ID: fmt.Sprint("c", k), Status: catalog.Warning}},
		})
	}
	s := newServer(t, t.TempDir())
	s.commit(nil, &crowd)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.commit(nil, &command.SetStatus{Node: "n", CheckID: "c0", Status: catalog.Critical})
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}
