package logstore

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

const (
	// maxUnwritten and maxUnwrittenBytes bound how far replication may run ahead of the leader's own disk.
	maxUnwritten      = 4096
	maxUnwrittenBytes = 16 << 20
)

// asyncWriter writes a leader's entries to disk while raft replicates them. Raft alone would write first and replicate
// afterwards.
//
// Raft now counts the leader's copy before it is durable, so a commit must stay hidden until it is. The FSM and the
// followers see commits only up to clampCommit. Anything else that relies on a complete log, such as a new term or
// vote, waits in flush.
type asyncWriter struct {
	store       func([]*raft.Log) error
	replicating func() bool // reports whether this server is replicating to followers

	first atomic.Uint64 // the first entry that is not on disk, or 0

	mu       sync.Mutex
	progress sync.Cond   // signaled when the queue shrinks or err is set
	queue    []*raft.Log // entries that are not on disk yet
	bytes    int
	running  bool
	err      error // the first write error; nothing is written after it
}

func newAsyncWriter(store func([]*raft.Log) error, replicate func() bool) *asyncWriter {
	w := &asyncWriter{store: store, replicating: replicate}
	w.progress.L = &w.mu
	return w
}

// accepts reports whether logs may be written asynchronously. Only commands on a leader with followers may, because
// raft itself acts on the other entry types.
func (w *asyncWriter) accepts(logs []*raft.Log) bool {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return len(logs) > 0 && w.replicating()
}

// add queues entries. It blocks while the queue is full.
func (w *asyncWriter) add(logs []*raft.Log) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && (len(w.queue) >= maxUnwritten || w.bytes >= maxUnwrittenBytes) {
		w.progress.Wait()
	}
	if w.err != nil {
		return w.err
	}
	if len(w.queue) == 0 {
		w.first.Store(logs[0].Index)
	}
	w.queue = append(w.queue, logs...)
	for _, l := range logs {
		w.bytes += len(l.Data)
	}
	if !w.running {
		w.running = true
		go w.run()
	}
	return nil
}

// run writes until the queue is empty or a write fails.
func (w *asyncWriter) run() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && len(w.queue) > 0 {
		batch := w.queue
		w.mu.Unlock()
		err := w.store(batch)
		w.mu.Lock()
		if w.err = err; err == nil {
			w.dequeue(len(batch))
		}
		w.progress.Broadcast()
	}
	w.running = false
}

// dequeue removes the first n entries from the queue. The caller holds mu.
func (w *asyncWriter) dequeue(n int) {
	for _, l := range w.queue[:n] {
		w.bytes -= len(l.Data)
	}
	if w.queue = w.queue[n:]; len(w.queue) > 0 {
		w.first.Store(w.queue[0].Index)
		return
	}
	w.queue = nil
	w.first.Store(0)
}

// clampCommit lowers a commit index to the last entry that is on disk.
func (w *asyncWriter) clampCommit(commit uint64) uint64 {
	if first := w.first.Load(); first != 0 && commit >= first {
		return first - 1
	}
	return commit
}

// wait blocks until an entry is on disk.
func (w *asyncWriter) wait(index uint64) error {
	if w.clampCommit(index) == index {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && w.clampCommit(index) < index {
		w.progress.Wait()
	}
	if w.clampCommit(index) == index {
		return nil
	}
	return w.err
}

// flush blocks until all entries are on disk.
func (w *asyncWriter) flush() error {
	if w.first.Load() == 0 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && len(w.queue) > 0 {
		w.progress.Wait()
	}
	return w.err
}

// get reads an entry from the queue, and reports whether it was there.
func (w *asyncWriter) get(index uint64, l *raft.Log) bool {
	if w.clampCommit(index) == index {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 || index < w.queue[0].Index || index-w.queue[0].Index >= uint64(len(w.queue)) {
		return false
	}
	*l = *w.queue[index-w.queue[0].Index]
	return true
}

// last returns the index of the last queued entry, or 0.
func (w *asyncWriter) last() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return 0
	}
	return w.queue[len(w.queue)-1].Index
}

// reset drops the queue and the error. Raft must be stopped.
func (w *asyncWriter) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue, w.bytes, w.err = nil, 0, nil
	w.first.Store(0)
}
