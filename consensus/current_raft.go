package consensus

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// currentRaft is the replica's raft instance, with the calls that it has yet to answer. A pause replaces the instance. The
// zero value has none. It is safe for concurrent use.
//
// Raft never answers some of the calls that are pending when it shuts down. So whoever stops an instance first makes
// beginCall fail, and then drains the calls that have begun.
type currentRaft struct {
	node atomic.Pointer[raft.Raft]

	mu       sync.Mutex // orders inflight.Add before inflight.Wait
	closing  bool
	inflight *sync.WaitGroup // each instance has its own, because a drain may give up
}

// Load returns the newest instance, which may have stopped. It is nil before the first install.
func (c *currentRaft) Load() *raft.Raft { return c.node.Load() }

// install lets calls through to a new instance. It returns false after close, and the caller must then stop the instance.
func (c *currentRaft) install(node *raft.Raft) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closing {
		return false
	}

	c.inflight = &sync.WaitGroup{}
	c.node.Store(node)
	return true
}

// beginCall registers a call, unless check returns an error. The caller must call done once raft has answered.
//
// check runs under the lock. So once it fails, as it does in a pause, a later drain misses no call.
func (c *currentRaft) beginCall(check func() error) (node *raft.Raft, done func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err := check(); err != nil {
		return nil, nil, err
	}

	node = c.node.Load()
	switch {
	case c.closing:
		return nil, nil, errClosing
	case node == nil:
		return nil, nil, errNotStarted
	}

	c.inflight.Add(1)
	return node, c.inflight.Done, nil
}

// close refuses all later calls and instances. It returns the last instance, or nil.
func (c *currentRaft) close() *raft.Raft {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.closing = true
	return c.node.Load()
}

// drain waits until the instance has answered all calls, and reports whether it did so in time. New calls must already be
// refused.
func (c *currentRaft) drain(timeout time.Duration) bool {
	c.mu.Lock()
	inflight := c.inflight
	c.mu.Unlock()

	drained := make(chan struct{})
	go func() {
		inflight.Wait()
		close(drained)
	}()

	select {
	case <-drained:
		return true
	case <-time.After(timeout):
		return false
	}
}
