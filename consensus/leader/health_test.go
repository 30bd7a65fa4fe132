package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/rpc"
)

// The leader sees servers that are healthy, lag, fall silent, or never answered.
func TestServerHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := rpc.ServerStatus{Term: 3, LastIndex: 1000}
		fine := rpc.ServerStatus{Term: 3, LastIndex: 990, LastContact: 50 * time.Millisecond}
		says := map[string]rpc.ServerStatus{"a": fine, "b": fine, "old": {Term: 2, LastIndex: 990}, "far": {Term: 3, LastIndex: 1}, "deaf": {Term: 3, LastIndex: 990, LastContact: -1}}
		c := &healthMonitor{
			self: "l", own: func() rpc.ServerStatus { return leader }, autopilot: catalog.DefaultAutopilot,
			servers: func() (out []consensus.Server) {
				for _, id := range []string{"l", "a", "b", "old", "far", "deaf", "never"} {
					out = append(out, consensus.Server{ID: id, Address: id})
				}
				return out
			},
			ask: func(_ context.Context, address string) (rpc.ServerStatus, error) {
				if s, ok := says[address]; ok {
					return s, nil
				}
				return rpc.ServerStatus{}, errors.New("connection refused")
			},
		}
		began := time.Now()
		round := func() {
			c.set(c.round(t.Context()))
			time.Sleep(time.Second)
		}
		expect := func(id string, healthy bool, contact time.Duration, index uint64, since time.Duration) {
			t.Helper()
			k, ok := c.get(id)
			if !ok || k.Healthy != healthy || k.LastContact != contact || k.LastIndex != index || k.Since.Sub(began) != since {
				t.Errorf("%s: %+v, since %v", id, k, k.Since.Sub(began))
			}
		}
		round()
		round()
		expect("l", true, 0, 1000, 0)
		expect("a", true, 50*time.Millisecond, 990, 0)
		expect("old", false, 0, 990, 0)
		expect("far", false, 0, 1, 0)
		expect("deaf", false, -1, 990, 0)
		expect("never", false, -1, 0, 0)
		delete(says, "b")
		round()
		expect("b", false, time.Second+50*time.Millisecond, 990, 2*time.Second)
		round()
		expect("b", false, 2*time.Second+50*time.Millisecond, 990, 2*time.Second)
		says["b"] = fine
		round()
		expect("b", true, 50*time.Millisecond, 990, 4*time.Second)

		// Followers that are caught up, but have other data or are stuck.
		leader.Applied, leader.Lineage = 900, "1.a"
		stuck, other := fine, fine
		stuck.Applied, other.Applied, other.Lineage = 890, 900, "2.a"
		says["a"], says["b"] = stuck, other
		round()
		expect("a", true, 50*time.Millisecond, 990, 0)
		round()
		expect("a", false, 50*time.Millisecond, 990, 6*time.Second)
		expect("b", false, 50*time.Millisecond, 990, 5*time.Second)
	})
}
