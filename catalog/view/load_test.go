package view

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
)

// Five followers load two at a time.
func TestLoadsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewFeeder(2).loads
		var all []*load
		for i := range 6 {
			all = append(all, l.enter(i != 4))
		}
		wantServed := func(want ...int) {
			t.Helper()
			var got []int
			for i, one := range all {
				select {
				case <-one.admitted:
					got = append(got, i)
				default:
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v were served, want %v", got, want)
			}
		}
		wantServed(0, 1)
		all[2].end() // disconnected
		wantServed(0, 1)
		all[1].end()
		all[1].end()
		wantServed(0, 1, 4) // has no copy
		time.Sleep(slotTimeout)
		synctest.Wait()
		wantServed(0, 1, 3, 4, 5)
		for _, one := range all {
			one.end()
		}
		if l.free != 2 || len(l.waiting[0])+len(l.waiting[1]) > 0 {
			t.Errorf("in the end: %d free, waiting: %v", l.free, l.waiting)
		}
	})
}

// Views with outdated copies return while another follower loads. They keep answering, stay connected, and are updated
// afterwards.
func TestFollowersWaitForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		state.KeepChanges(4 << 10)
		for i := range 20 {
			add(t, state, registration(i))
		}
		copied := copyOf(t, state, time.Now())
		for i := range 20 {
			add(t, state, registration(50+i))
		}
		a := newServer("a", state)
		a.feeder = NewFeeder(1)
		other := a.feeder.loads.enter(false)
		v, c, stop := following(t, Config{File: copied, Datacenter: "dc1"}, a)
		defer stop()
		time.Sleep(slotTimeout - time.Second)
		synctest.Wait()
		s, asks := v.Status(), c.asks()
		if !s.Ready || s.Index != 20 || s.Behind != 20 || s.Age < slotTimeout-time.Second {
			t.Errorf("while it waits: %+v", s)
		}
		if asks != 1 {
			t.Errorf("it asked %d times", asks)
		}
		other.end()
		time.Sleep(time.Second)
		synctest.Wait()
		sameRows(t, v.State(), state)
		if s := v.Status(); s.Age > time.Second || s.Behind > 0 || s.Resyncs != 1 {
			t.Errorf("after that: %+v", s)
		}
	})
}
