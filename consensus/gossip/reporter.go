package gossip

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/throttle"
)

// throttleInterval is the minimum time between two throttled lines of one kind.
const throttleInterval = 10 * time.Second

// asyncLog writes log lines in its own goroutine. Lines arise under memberlist's locks, and a slow terminal must not
// make this agent look dead.
type asyncLog struct {
	to       *slog.Logger
	lines    chan logLine
	quit     chan struct{}
	done     chan struct{} // closed when run has returned
	throttle throttle.Log
	dropped  atomic.Int64 // lines dropped because the queue was full
}

type logLine struct {
	level slog.Level
	msg   string
	args  []any
}

func newAsyncLog(to *slog.Logger) *asyncLog {
	return &asyncLog{
		to: to, lines: make(chan logLine, 256), quit: make(chan struct{}), done: make(chan struct{}),
		throttle: throttle.Log{Interval: throttleInterval},
	}
}

// log queues a line. It never blocks.
func (r *asyncLog) log(level slog.Level, msg string, args ...any) {
	if !r.to.Enabled(context.Background(), level) {
		return
	}
	select {
	case r.lines <- logLine{level, msg, args}:
	default:
		r.dropped.Add(1)
	}
}

// throttled logs at most one line of a kind per throttleInterval. The next line says how many were suppressed.
func (r *asyncLog) throttled(kind string, level slog.Level, msg string, args ...any) {
	suppressed, ok := r.throttle.AllowKey(kind)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(slices.Clip(args), "more_before", suppressed)
	}
	r.log(level, msg, args...)
}

// run writes queued lines until close is called.
func (r *asyncLog) run() {
	defer close(r.done)
	for {
		select {
		case l := <-r.lines:
			r.write(l)
		case <-r.quit:
			for {
				select {
				case l := <-r.lines:
					r.write(l)
				default:
					return
				}
			}
		}
	}
}

// close writes the remaining lines and stops run.
func (r *asyncLog) close() {
	close(r.quit)
	<-r.done
}

func (r *asyncLog) write(l logLine) {
	r.to.Log(context.Background(), l.level, l.msg, l.args...)
	if lost := r.dropped.Swap(0); lost > 0 {
		r.to.Warn("log lines of gossip were lost", "lines", lost)
	}
}
