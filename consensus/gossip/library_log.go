package gossip

import (
	"log"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"
)

// memberlist warns about routine events, such as a restart or the death of a host. Such warnings come in a short
// burst. A warning is a fault only if it persists, that is if all of these limits are reached.
const (
	persistentCount = 5                // occurrences
	persistentTime  = 10 * time.Second // from the first to the last
	persistentGap   = 20 * time.Second // at most between two; longer than the interval of the full state exchange
)

// libraryLog passes memberlist's log lines on by their level prefix. It draws no conclusions from their text.
type libraryLog struct {
	to *reporter

	mu      sync.Mutex
	streaks map[string]streak // by lineKind
}

// streak is an unbroken series of similar warnings.
type streak struct {
	first, last time.Time
	count       int
}

func newLibraryLogger(to *reporter) *log.Logger {
	return log.New(&libraryLog{to: to, streaks: map[string]streak{}}, "", 0)
}

// Write implements io.Writer. Each call has one line of the form "[LEVEL] memberlist: text".
func (l *libraryLog) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	prefix, text, _ := strings.Cut(line, " ")
	text = strings.TrimPrefix(text, "memberlist: ")
	switch prefix {
	case "[DEBUG]":
		l.to.report(slog.LevelDebug-4, "gossip", "event", text)
	case "[INFO]":
		l.to.report(slog.LevelDebug, "gossip", "event", text)
	case "[WARN]", "[ERR]", "[ERROR]":
		if kind := lineKind(text); l.persists(kind) {
			l.to.seldom(kind, slog.LevelWarn, "gossip trouble", "reason", text)
		} else {
			l.to.report(slog.LevelDebug, "gossip", "event", text)
		}
	default:
		l.to.report(slog.LevelDebug, "gossip", "event", line)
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
