package consensus

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"muster/consensus/disk"

	"github.com/hashicorp/raft"
)

type fuse struct {
	stores    func() *Backend // those of now
	watchdog  *Watchdog
	blow      func(error) // called once, from the writing goroutine
	wroteVote func()      // called after a term or a vote was written
	// live is set once raft's goroutines use the store; see setOrQuit.
	live atomic.Bool

	grown chan struct{} // gets a value when the log has grown by another limit bytes; may be nil
	limit int64
	bytes int64 // since then; of the writing goroutine

	writer *asyncWriter

	mu     sync.Mutex
	err    error
	extent logEnd // of the log
}

// grow counts what was written to the log.
func (f *fuse) grow(logs []*raft.Log) {
	for _, l := range logs {
		f.bytes += int64(len(l.Data))
	}
	if f.grown == nil || f.bytes < f.limit {
		return
	}
	f.bytes = 0
	select {
	case f.grown <- struct{}{}:
	default:
	}
}

// mend lets writes through again, to stores that were opened anew, once the log has been
// found to hold all that was confirmed.
func (f *fuse) mend(logs raft.LogStore) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	found, err := f.extent.reconcile(logs)
	if err != nil {
		return err
	}
	f.err, f.extent = nil, found
	f.writer.reset()
	f.live.Store(false)
	return nil
}

// blown returns the error of the write that failed, nil if none did.
func (f *fuse) blown() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *fuse) write(op string, do func() error) error {
	if err := f.blown(); err != nil {
		return err
	}
	if err := f.watchdog.measure(do); err != nil {
		return f.burn(fmt.Errorf("%s: %w", op, err))
	}
	return nil
}

// fail keeps the first error and reports it to OnError.
func (f *fuse) burn(err error) error {
	f.mu.Lock()
	first := f.err == nil
	if first {
		f.err = err
	}
	err = f.err
	f.mu.Unlock()
	if first {
		f.blow(err)
	}
	return err
}

// setOrQuit writes to the stable store. Raft answers an error there with a panic
// that would take down the whole process; only this replica has to stop. The
// caller is raft's main goroutine: it ends here, its deferred calls answer
// whoever waits for it, and the replica, told by blow, shuts down the rest.
func (f *fuse) setOrQuit(do func() error) error {
	// Who votes, or answers a new leader, vouches for all of its log.
	err := f.writer.flush()
	if err == nil {
		err = f.write("write term or vote", do)
	}
	if err != nil && f.live.Load() {
		runtime.Goexit()
	}
	f.wroteVote()
	return err
}

// Set implements raft.StableStore.
func (f *fuse) Set(key, val []byte) error {
	return f.setOrQuit(func() error { return f.stores().Stable.Set(key, val) })
}

// SetUint64 implements raft.StableStore. Raft writes an unchanged term at each start and after each lost election. That
// needs no write, and so a full disk does not keep it from starting.
func (f *fuse) SetUint64(key []byte, val uint64) error {
	if known, err := f.stores().Stable.GetUint64(key); err == nil && known == val {
		return nil
	}
	return f.setOrQuit(func() error { return f.stores().Stable.SetUint64(key, val) })
}

// Get implements raft.StableStore.
func (f *fuse) Get(key []byte) ([]byte, error) { return f.stores().Stable.Get(key) }

// GetUint64 implements raft.StableStore.
func (f *fuse) GetUint64(key []byte) (uint64, error) { return f.stores().Stable.GetUint64(key) }

// FirstIndex implements raft.LogStore.
func (f *fuse) FirstIndex() (uint64, error) { return f.stores().Log.FirstIndex() }

// LastIndex implements raft.LogStore.
func (f *fuse) LastIndex() (uint64, error) {
	if last := f.writer.last(); last != 0 {
		return last, nil
	}
	return f.stores().Log.LastIndex()
}

// GetLog implements raft.LogStore. Raft panics when it cannot read an entry that it wants to
// apply. A damaged entry ends its goroutine instead, as in setOrQuit: the next start repairs the log.
func (f *fuse) GetLog(index uint64, l *raft.Log) error {
	if f.writer.get(index, l) {
		return nil
	}
	err := f.stores().Log.GetLog(index, l)
	if _, damaged := errors.AsType[*disk.Damage](err); damaged && f.live.Load() {
		f.burn(fmt.Errorf("read log: %w", err))
		runtime.Goexit()
	}
	return err
}

// StoreLog implements raft.LogStore.
func (f *fuse) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It returns at once if the [writer] may write later.
func (f *fuse) StoreLogs(logs []*raft.Log) error {
	if f.writer.accepts(logs) {
		return f.writer.add(logs)
	}
	if err := f.writer.flush(); err != nil {
		return err
	}
	return f.store(logs)
}

func (f *fuse) store(logs []*raft.Log) error {
	err := f.write("write log", func() error { return f.stores().Log.StoreLogs(logs) })
	if err == nil && len(logs) > 0 {
		f.grow(logs)
		last := logs[len(logs)-1]
		f.mu.Lock()
		f.extent = logEnd{Position{last.Index, last.Term}, last.Index}
		f.mu.Unlock()
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (f *fuse) DeleteRange(first, last uint64) error {
	if err := f.writer.wait(last); err != nil {
		return err
	}
	f.mu.Lock()
	if last >= f.extent.last.Index {
		f.extent.minIndex = 0 // whether it fails or not: raft needs none of these entries any more
		if oldest, err := f.stores().Log.FirstIndex(); err == nil && oldest < first {
			f.extent.minIndex = first - 1
		}
	}
	f.mu.Unlock()
	return f.write("truncate log", func() error { return f.stores().Log.DeleteRange(first, last) })
}
