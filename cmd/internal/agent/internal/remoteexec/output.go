package remoteexec

import (
	"context"
	"fmt"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

const (
	flushInterval = 250 * time.Millisecond
	chunkSize     = 32 << 10
	maxOutput     = 256 << 10 // per node; all output goes through the raft log
)

// output collects a program's output, and writes it to keys in chunks. Only one goroutine at a time may send.
type output struct {
	put func(ctx context.Context, name string, text []byte) error

	// chunk is the text of the key with the number next. A write that fails may still have arrived, and the caller
	// reads each key only once. So a chunk never changes after its first attempt.
	chunk []byte
	next  int

	mu    sync.Mutex
	buf   []byte // what follows chunk
	total int    // bytes that the program has written, up to the first write beyond maxOutput
}

// Write implements io.Writer. It never fails, never waits for the servers, and drops output beyond maxOutput.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	free := maxOutput - o.total
	if free < 0 {
		return len(p), nil
	}

	o.total += len(p)
	o.buf = append(o.buf, p[:min(free, len(p))]...)
	if len(p) > free {
		o.buf = fmt.Appendf(o.buf, "\n(more than %d bytes, the rest is left out)\n", maxOutput)
	}

	return len(p), nil
}

// note adds a line of the agent's own, even beyond maxOutput.
func (o *output) note(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.buf = append(o.buf, line+"\n"...)
}

// flush sends what was written before the call. After an error, the next call starts with the chunk that has failed.
func (o *output) flush(ctx context.Context) error {
	for left := o.unsent(); left > 0; {
		if o.chunk == nil {
			o.chunk = o.take(min(left, chunkSize))
		}

		if err := o.put(ctx, fmt.Sprintf("out/%05d", o.next), o.chunk); err != nil {
			return err
		}

		left -= len(o.chunk)
		o.chunk = nil
		o.next++
	}

	return nil
}

// flushPeriodically flushes until ctx ends.
func (o *output) flushPeriodically(ctx context.Context) {
	for wait.Sleep(ctx, flushInterval) == nil {
		_ = o.flush(ctx) // the text is kept, and the last flush reports the error
	}
}

func (o *output) unsent() int {
	o.mu.Lock()
	defer o.mu.Unlock()

	return len(o.chunk) + len(o.buf)
}

// take removes the first n bytes from the buffer.
func (o *output) take(n int) []byte {
	o.mu.Lock()
	defer o.mu.Unlock()

	taken := o.buf[:n]
	o.buf = o.buf[n:]
	return taken
}

// dropUnsent gives up the text that a failed flush has left, and the key of its chunk.
func (o *output) dropUnsent() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.buf = nil
	o.chunk = nil
	o.next++
}
