// Package notify wakes goroutines when something changes.
package notify

import "sync"

// A Notifier broadcasts changes. The zero value is ready to use, and it is safe for concurrent use.
type Notifier struct {
	mu sync.Mutex
	ch chan struct{} // nil while nobody waits, so that Notify allocates nothing
}

// Changed returns a channel that the next Notify closes. Call it before you read the data, or you can miss a change.
func (n *Notifier) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ch == nil {
		n.ch = make(chan struct{})
	}
	return n.ch
}

// Notify closes the channels that Changed has returned so far. It never blocks.
func (n *Notifier) Notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ch != nil {
		close(n.ch)
		n.ch = nil
	}
}

// Signal wakes the one receiver of a channel with a buffer of one. It never blocks, because a pending signal is enough.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
