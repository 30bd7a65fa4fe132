package gossip

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"muster/catalog/pkg/owndelay"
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

// memberlist warns about routine events, such as a restart or the death of a host. Such warnings come in a short
// burst. A warning is a fault only if it persists, that is if all of these limits are reached.
const (
	persistentCount = 5                // occurrences
	persistentTime  = 10 * time.Second // from the first to the last
	persistentGap   = 20 * time.Second // at most between two; longer than the interval of the full state exchange
)

// libraryLog passes memberlist's log lines on by their level prefix. It draws no conclusions from their text.
type libraryLog struct {
	to  *asyncLog
	own *owndelay.Meter

	mu      sync.Mutex
	streaks map[string]streak // by lineKind
}

// streak is an unbroken series of similar warnings.
type streak struct {
	first, last time.Time
	count       int
}

func newLibraryLogger(to *asyncLog, own *owndelay.Meter) *log.Logger {
	return log.New(&libraryLog{to: to, own: own, streaks: map[string]streak{}}, "", 0)
}

// Write implements io.Writer. Each call has one line of the form "[LEVEL] memberlist: text".
func (l *libraryLog) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	prefix, text, _ := strings.Cut(line, " ")
	text = strings.TrimPrefix(text, "memberlist: ")
	switch prefix {
	case "[DEBUG]":
		l.to.log(slog.LevelDebug-4, "gossip", "event", text)
	case "[INFO]":
		l.to.log(slog.LevelDebug, "gossip", "event", text)
	case "[WARN]", "[ERR]", "[ERROR]":
		// memberlist blames the network for every timeout. A starved agent has a warning of its own.
		if kind := lineKind(text); !l.own.Starved() && l.persists(kind) {
			l.to.throttled(kind, slog.LevelWarn, "gossip trouble", "reason", text)
		} else {
			l.to.log(slog.LevelDebug, "gossip", "event", text)
		}
	default:
		l.to.log(slog.LevelDebug, "gossip", "event", line)
	}
	return len(p), nil
}

// persists counts a warning and reports whether its kind has become persistent.
func (l *libraryLog) persists(kind string) bool {
	const maxKinds = 64 // a line can contain text that a peer chose
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	s, known := l.streaks[kind]
	if !known && len(l.streaks) >= maxKinds {
		clear(l.streaks)
	}
	if !known || now.Sub(s.last) > persistentGap {
		s = streak{first: now}
	}
	s.last, s.count = now, s.count+1
	l.streaks[kind] = s
	return s.count >= persistentCount && now.Sub(s.first) >= persistentTime
}

// lineKind returns the start of a line, without the names and numbers that follow, so that similar lines are grouped.
func lineKind(text string) string {
	if end := strings.IndexFunc(text, func(r rune) bool { return unicode.IsDigit(r) || strings.ContainsRune(`:'"([`, r) }); end >= 0 {
		text = text[:end]
	}
	return text[:min(len(text), 15)]
}
