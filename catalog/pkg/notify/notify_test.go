package notify

import "testing"

func TestNotifyWakesEarlierWaitersOnly(t *testing.T) {
	closed := func(ch <-chan struct{}) bool {
		select {
		case <-ch:
			return true
		default:
			return false
		}
	}
	var n Notifier
	n.Notify()
	first, second := n.Changed(), n.Changed()
	if closed(first) {
		t.Error("an earlier Notify woke a later waiter")
	}
	n.Notify()
	if !closed(first) || !closed(second) {
		t.Error("Notify did not wake every waiter")
	}
	if closed(n.Changed()) {
		t.Error("the channel after a Notify is closed")
	}
}

func TestSignalsMerge(t *testing.T) {
	c := make(chan struct{}, 1)
	Signal(c)
	Signal(c)
	if len(c) != 1 {
		t.Errorf("%d signals are pending, want 1", len(c))
	}
}
