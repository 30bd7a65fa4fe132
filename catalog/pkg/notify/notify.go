// Package notify wakes any number of goroutines when something changes.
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
