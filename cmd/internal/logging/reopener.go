package logging

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// reopenInterval is the time between two attempts to open an output.
const reopenInterval = time.Second

// reopener writes to an output that may come late, fail or be rotated. Only one goroutine may write.
type reopener struct {
	open        func() (io.WriteCloser, error)
	to          io.WriteCloser // nil if it is not open
	err         atomic.Pointer[error]
	stopped     chan struct{}
	stopWaiting func() // makes Write fail if the output cannot be opened
}

// newReopener makes the first attempt to open the output.
func newReopener(open func() (io.WriteCloser, error)) *reopener {
	r := &reopener{open: open, stopped: make(chan struct{})}
	r.stopWaiting = sync.OnceFunc(func() { close(r.stopped) })
	r.tryOpen()
	return r
}

func (r *reopener) tryOpen() bool {
	to, err := r.open()
	r.err.Store(&err)
	if err == nil {
		r.to = to
	}
	return err == nil
}

// problem returns the error of the last attempt to open or write.
func (r *reopener) problem() error { return *r.err.Load() }

// Write waits until the output is open. Meanwhile the lines collect in its [Buffer].
func (r *reopener) Write(batch []byte) (int, error) {
	if f, isFile := r.to.(*logFile); isFile && f.rotated() {
		r.close()
	}
	for r.to == nil && !r.tryOpen() {
		select {
		case <-r.stopped:
			return 0, r.problem()
		case <-time.After(reopenInterval):
		}
	}
	n, err := byLine{r.to}.Write(batch)
	r.err.Store(&err)
	if err != nil {
		r.close()
	}
	return n, err
}

func (r *reopener) close() {
	if r.to != nil {
		_ = r.to.Close() // each write has reported its own error
		r.to = nil
	}
}
