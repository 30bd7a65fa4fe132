package consensus

import (
	"sync"
	"testing"
)

func TestLeaderNotifier(t *testing.T) {
	b := new(leaderNotifier)
	show := func(s leaderStatus) { b.refresh(func() leaderStatus { return s }) }
	isClosed := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	before, changed := b.watch()
	if before != (leaderStatus{}) {
		t.Errorf("a new beacon shows %+v", before)
	}
	for _, tc := range []struct {
		to       leaderStatus
		notifies bool
	}{
		{leaderStatus{}, false},
		{leaderStatus{"a:1", false}, true},
		{leaderStatus{"a:1", false}, false},
		{leaderStatus{"a:1", true}, true},
		{leaderStatus{"b:1", false}, true},
		{leaderStatus{"", false}, true},
	} {
		show(tc.to)
		if got := isClosed(changed); got != tc.notifies {
			t.Errorf("observed %+v: notified %v", tc.to, got)
		}
		var now leaderStatus
		if now, changed = b.watch(); now != tc.to {
			t.Errorf("shows %+v, want %+v", now, tc.to)
		}
	}
}

// A watcher that gets the status and the channel together always ends up with the final status.
func TestLeaderNotifierMissesNothing(t *testing.T) {
	b := new(leaderNotifier)
	var work sync.WaitGroup
	for range 4 {
		work.Go(func() {
			for s, changed := b.watch(); s.leader != "end:1"; s, changed = b.watch() {
				<-changed
			}
		})
	}
	var mu sync.Mutex
	truth := ""
	for range 4 {
		work.Go(func() {
			for range 500 {
				mu.Lock()
				truth += "x"
				mu.Unlock()
				b.refresh(func() leaderStatus { mu.Lock(); defer mu.Unlock(); return leaderStatus{leader: truth} })
			}
			mu.Lock()
			over := len(truth) == 4*500
			if over {
				truth = "end:1"
			}
			mu.Unlock()
			b.refresh(func() leaderStatus { mu.Lock(); defer mu.Unlock(); return leaderStatus{leader: truth} })
		})
	}
	work.Wait()
}

func TestLeadingKeepsLatestValue(t *testing.T) {
	r := unstartedReplica(t)
	for _, v := range []bool{true, false, true, true} { // must not block without a reader
		r.publishLeadership(v)
	}
	if !<-r.Leading() {
		t.Error("the latest was true")
	}
	select {
	case v := <-r.Leading():
		t.Errorf("then came %v", v)
	default:
	}
	r.publishLeadership(false)
	if <-r.Leading() {
		t.Error("the latest was false")
	}
}
