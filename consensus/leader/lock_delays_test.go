package leader

import (
	"fmt"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// delayError is how much longer than requested a lock delay may last.
const delayError = 3 * time.Millisecond

func TestLockDelaysAreExact(t *testing.T) {
	for name, end := range map[string]command.Command{
		"destroyed": &command.DestroySession{ID: "a"},
		"node gone": &command.Batch{Commands: []command.Command{
			&command.Deregister{Node: "n1"},
			&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}},
		}},
	} {
		for _, delay := range []time.Duration{0, time.Millisecond, 40 * time.Millisecond, 15 * time.Second} {
			for _, elections := range []int{0, 3} {
				t.Run(fmt.Sprintf("%s, %v, %d elections", name, delay, elections), func(t *testing.T) {
					inTerm(t, func(r *clockRig) {
						r.do(&command.Register{Node: catalog.Node{Name: "n2", Address: "10.0.0.2"}})
						r.do(&command.CreateSession{Session: catalog.Session{ID: "next", Node: "n2", Behavior: catalog.ReleaseKeys}})
						r.open("a", 0, delay)
						if !r.lock("a") {
							r.Fatal("not acquired")
						}
						r.do(end)
						for range elections {
							time.Sleep(delay - delay/10)
							r.stop()
							r.elect()
						}
						start := time.Now()
						for !r.lock("next") && time.Since(start) < time.Hour {
							time.Sleep(100 * time.Microsecond)
						}
						longest := delay
						if delay > 0 {
							longest += delayError
						}
						r.between("the next holder", time.Since(start), delay, longest)
						if p, _ := r.raft.state.Snapshot().Pair("k"); p.LockIndex != 2 {
							r.Errorf("lock index %d", p.LockIndex)
						}
					})
				})
			}
		}
	}
}

// A client that asks for the lock when the delay is over gets it at once, although the end of the delay is not yet
// committed.
func TestSlowDisksDoNotLengthenDelays(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.raft.setLatency(80 * time.Millisecond)
		r.open("b", 0, 0)
		r.open("a", 0, time.Millisecond)
		if !r.lock("a") {
			r.Fatal("not acquired")
		}
		r.do(&command.DestroySession{ID: "a"})
		time.Sleep(time.Millisecond + delayError)
		if !r.lock("b") {
			r.Error("refused after the delay")
		}
	})
}

// The command that ends a delay is retried if it is lost.
func TestDelaysEndOnceTheLogIsBack(t *testing.T) {
	inTerm(t, func(r *clockRig) {
		r.open("a", 0, 100*time.Millisecond)
		r.open("b", 0, 0)
		r.lock("a")
		r.do(&command.DestroySession{ID: "a"})
		r.raft.setDown(true)
		time.Sleep(time.Minute)
		r.raft.setDown(false)
		time.Sleep(delayRetry)
		if !r.lock("b") {
			r.Error("the delay never ended")
		}
	})
}

// Thousands of locks that are lost together need only a few log entries.
func TestManyDelaysEndTogether(t *testing.T) {
	const keys = 3 * maxBatch
	inTerm(t, func(r *clockRig) {
		r.open("a", 0, time.Second)
		for i := range keys {
			r.do(&command.SetKey{Key: fmt.Append(nil, i), Acquire: "a"})
		}
		before := r.raft.count()
		r.do(&command.DestroySession{ID: "a"})
		time.Sleep(time.Second + delayError)
		if left, _ := r.raft.state.Snapshot().Delays(); len(left) != 0 || r.raft.count()-before > 10 {
			r.Errorf("%d delays are left after %d writes", len(left), r.raft.count()-before)
		}
	})
}
