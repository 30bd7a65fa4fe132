package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// drainTimeout bounds the wait for calls in flight at shutdown. Raft answers them within a lease timeout unless the
	// disk hangs.
	drainTimeout = 5 * time.Second
	// restoreDrainTimeout replaces drainTimeout during a Restore, because raft panics if it is shut down in the middle
	// of one.
	restoreDrainTimeout = time.Minute
	// shutdownGrace is how long raft's goroutines may keep using their connections after shutdown has begun.
	shutdownGrace = time.Second
)

// Close waits for calls in flight, stops raft, and closes the transport and the store. It is idempotent, and may be
// called without Start.
func (r *Replica) Close() error {
	r.closeOnce.Do(func() {
		close(r.stop)
		r.awaitAgeLoop()
		r.halt()
		r.loops.Wait()
		r.publishLeadership(false)
		r.closeErr = errors.Join(r.stream.Close(), r.store.Close())
	})
	return r.closeErr
}

// halt stops raft permanently and waits until it has stopped. It is idempotent.
func (r *Replica) halt() {
	if r.halting.Swap(true) {
		<-r.halted
		return
	}

	if node := r.raft.close(); node != nil {
		r.stopRaft(node)
		r.transport.Close() // always returns nil
		r.transport.CloseStreams()
	}

	close(r.halted)
	r.refreshLeaderStatus()
}

// stopRaft shuts down one raft instance, after its calls in flight. New calls must already be refused.
func (r *Replica) stopRaft(node *raft.Raft) {
	timeout := drainTimeout
	if r.isRestoring() {
		timeout = restoreDrainTimeout
	}
	if !r.raft.drain(timeout) {
		r.log.Warn("raft did not answer in time, stopping without it", "waited", timeout)
	}

	disconnect := time.AfterFunc(shutdownGrace, r.stream.Disconnect) // an unresponsive peer must not delay shutdown
	node.Shutdown().Error()                                          // blocks until raft has stopped; always nil
	disconnect.Stop()

	_ = r.store.Flush() // the store has already reported any error
}
