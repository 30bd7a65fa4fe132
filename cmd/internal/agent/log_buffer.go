package agent

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"muster/metrics"
)

const (
	// logBacklog is how many bytes of log wait for a reader that does not keep up.
	logBacklog = 4 << 20
	// logFarewell is how long the end of the process waits for that reader.
	logFarewell = time.Second
)

// LogBuffer stands between an agent and the reader of its log, which may hang: a full pipe, a terminal
// that is stopped, a slow disk. Write never waits. Lines are lost only when the buffer is full, or when
// they cannot be written. They are counted, and the log says so as soon as it can be written again.
type LogBuffer struct {
	w     io.Writer
	limit int
	wake  chan struct{}
	done  chan struct{} // closed when all is written after Close

	mu      sync.Mutex
	lines   []byte // that are to be written next
	closed  bool
	lost    int // lines that the log does not tell of yet
	log     *slog.Logger
	metrics *metrics.Log // both nil until report
}

// NewLogBuffer returns a buffer that writes to w from a goroutine of its own, until Close.
func NewLogBuffer(w io.Writer) *LogBuffer {
	b := &LogBuffer{w: w, limit: logBacklog, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go b.run()
	return b
}

// report says where to tell of lost lines.
func (b *LogBuffer) report(log *slog.Logger, m *metrics.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log, b.metrics = log, m
}

// Write takes whole lines. It never fails.
func (b *LogBuffer) Write(lines []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.lines)+len(lines) > b.limit {
		b.lose(lines)
		return len(lines), nil
	}
	b.lines = append(b.lines, lines...)
	b.rouse()
	return len(lines), nil
}

func (b *LogBuffer) rouse() {
	select {
	case b.wake <- struct{}{}:
	default: // it is going to look anyway
	}
}

// lose counts lines that nobody will read. The caller holds mu.
func (b *LogBuffer) lose(lines []byte) {
	n := bytes.Count(lines, []byte("\n"))
	b.lost += n
	b.metrics.Lost(n)
}

// Close writes what is left, but gives up after a second.
func (b *LogBuffer) Close() {
	b.mu.Lock()
	b.closed = true
	b.rouse()
	b.mu.Unlock()
	select {
	case <-b.done:
	case <-time.After(logFarewell):
	}
}

func (b *LogBuffer) run() {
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
			if spare = batch; cap(spare) > logBacklog/16 {
				spare = nil // memory for a burst is given back
			}
		}
	}
}

// wrote notes that n bytes of a batch were written.
func (b *LogBuffer) wrote(batch []byte, n int, err error) {
	b.mu.Lock()
	if err != nil {
		b.lose(batch[n:])
		if n > 0 && batch[n-1] != '\n' { // the next line must not continue half a one
			b.lines = append([]byte("\n"), b.lines...)
		}
	}
	lost, log := b.lost, b.log
	tell := err == nil && log != nil && lost > 0 && len(b.lines) <= b.limit/2 // else there may be no room for it
	if tell {
		b.lost = 0
	}
	b.mu.Unlock()
	if tell {
		log.Warn("log lines were lost, because they were not read in time or could not be written", "lines", lost)
	}
}
