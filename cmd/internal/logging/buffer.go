package logging

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"muster/catalog/pkg/notify"
	"muster/metrics"
)

const (
	// maxBuffered is how many bytes can wait for a slow reader.
	maxBuffered = 4 << 20
	// closeTimeout is how long Close waits for the reader.
	closeTimeout = time.Second
)

// Buffer decouples an agent from the reader of its log, which may block: a full pipe, a stopped terminal, a slow disk.
// Write never blocks. Lines are lost only if the buffer is full or a write fails. Lost lines are counted, and reported
// in the log as soon as it is writable again.
type Buffer struct {
	w     io.Writer
	limit int
	wake  chan struct{}
	done  chan struct{} // closed when everything is written after Close

	mu      sync.Mutex
	lines   []byte // waiting to be written
	closed  bool
	lost    int // lost lines not yet reported
	log     *slog.Logger
	metrics *metrics.Log // both nil until ReportTo
}

// NewBuffer returns a buffer that writes to w from its own goroutine until Close.
func NewBuffer(w io.Writer) *Buffer {
	b := &Buffer{w: w, limit: maxBuffered, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go b.run()
	return b
}

// ReportTo sets where lost lines are reported.
func (b *Buffer) ReportTo(log *slog.Logger, m *metrics.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log, b.metrics = log, m
}

// Write buffers whole lines. It never fails.
func (b *Buffer) Write(lines []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.lines)+len(lines) > b.limit {
		b.drop(lines)
		return len(lines), nil
	}
	b.lines = append(b.lines, lines...)
	notify.Signal(b.wake)
	return len(lines), nil
}

// drop counts lost lines. The caller holds mu.
func (b *Buffer) drop(lines []byte) {
	n := bytes.Count(lines, []byte("\n"))
	b.lost += n
	b.metrics.Lost(n)
}

// Close writes the remaining lines, but gives up after a second.
func (b *Buffer) Close() {
	b.mu.Lock()
	b.closed = true
	notify.Signal(b.wake)
	b.mu.Unlock()
	select {
	case <-b.done:
	case <-time.After(closeTimeout):
	}
}

func (b *Buffer) run() {
	defer close(b.done)
	var spare []byte
	for range b.wake {
		for {
			b.mu.Lock()
			batch, closed := b.lines, b.closed
			b.lines = spare[:0]
			b.mu.Unlock()
			if len(batch) == 0 {
				if closed {
					return
				}
				spare = batch
				break
			}
			n, err := b.w.Write(batch)
			b.wrote(batch, n, err)
			if spare = batch; cap(spare) > maxBuffered/16 {
				spare = nil // release the memory after a burst
			}
		}
	}
}

// wrote records the result of writing a batch.
func (b *Buffer) wrote(batch []byte, n int, err error) {
	b.mu.Lock()
	if err != nil {
		b.drop(batch[n:])
		if n > 0 && batch[n-1] != '\n' { // terminate the partial line
			b.lines = append([]byte("\n"), b.lines...)
		}
	}
	lost, log := b.lost, b.log
	report := err == nil && log != nil && lost > 0 && len(b.lines) <= b.limit/2 // otherwise the report might not fit
	if report {
		b.lost = 0
	}
	b.mu.Unlock()
	if report {
		log.Warn("log lines were lost, because they were not read in time or could not be written", "lines", lost)
	}
}
