package consensus

import "sync"

// failure is the first error after which a replica cannot continue. It is safe for concurrent use.
type failure struct {
	happened chan struct{} // closed when cause is set

	once  sync.Once
	cause error
}

func newFailure() *failure { return &failure{happened: make(chan struct{})} }

// set records an error and calls announce, unless there is an error already. All callers wait for announce.
func (f *failure) set(err error, announce func()) {
	f.once.Do(func() {
		f.cause = err
		close(f.happened)
		announce()
	})
}

// err returns the error, or nil.
func (f *failure) err() error {
	select {
	case <-f.happened:
		return f.cause
	default:
		return nil
	}
}

// fail records why the replica cannot continue. The first error wins. Raft's goroutines call it, so it leaves stopping
// raft to run.
func (r *Replica) fail(err error) {
	r.failure.set(err, func() {
		r.refreshLeaderStatus()
		r.log.Error("replica has stopped: it takes no more writes and does not lead until the agent is restarted", "error", err)
	})
}

// Failed returns a channel that is closed when the replica has stopped permanently: its disk failed, the log has an
// entry that this version cannot decode, or it has [Diverged]. Stale reads still work.
func (r *Replica) Failed() <-chan struct{} { return r.failure.happened }

// Err returns why the replica has failed, or nil.
func (r *Replica) Err() error { return r.failure.err() }
