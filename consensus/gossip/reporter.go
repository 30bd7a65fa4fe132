package gossip

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog/pkg/throttle"
)

// repeatAfter is how long a line that may come by the thousand stays unsaid once it was said.
const repeatAfter = 10 * time.Second

// reporter writes log lines in its own goroutine. Lines arise under memberlist's locks, and a slow terminal must not
// make this agent look dead.
type reporter struct {
	to       *slog.Logger
	lines    chan line
	quit     chan struct{}
	done     chan struct{} // closed when run has returned
	throttle throttle.Log
	lost     atomic.Int64 // lines dropped because the queue was full
}

type line struct {
	level slog.Level
	msg   string
	args  []any
}

func newReporter(to *slog.Logger) *reporter {
	return &reporter{
		to: to, lines: make(chan line, 256), quit: make(chan struct{}), done: make(chan struct{}),
		throttle: throttle.Log{Interval: repeatAfter},
	}
}

// report hands a line over and never waits.
func (r *reporter) report(level slog.Level, msg string, args ...any) {
	if !r.to.Enabled(context.Background(), level) {
		return
	}
	select {
	case r.lines <- line{level, msg, args}:
	default:
		r.lost.Add(1)
	}
}

// seldom logs at most one line of a kind per throttleInterval. The next line says how many were suppressed.
func (r *reporter) seldom(kind string, level slog.Level, msg string, args ...any) {
	suppressed, ok := r.throttle.AllowKey(kind)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(slices.Clip(args), "more_before", suppressed)
	}
	r.report(level, msg, args...)
}

// run writes lines until finish.
func (r *reporter) run() {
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

// finish ends run, once what was handed over before is written.
func (r *reporter) finish() {
	close(r.quit)
	<-r.done
}

func (r *reporter) write(l line) {
	r.to.Log(context.Background(), l.level, l.msg, l.args...)
	if lost := r.lost.Swap(0); lost > 0 {
		r.to.Warn("log lines of gossip were lost", "lines", lost)
	}
}
