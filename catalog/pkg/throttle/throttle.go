// Package throttle limits how often a repeated event is logged, so that a flood of packets or a dead peer cannot fill
// the disk.
package throttle

import (
	"cmp"
	"sync"
	"time"
)

// maxKeys bounds the memory of a Log. When it is reached, all keys are forgotten.
const maxKeys = 256

// A Log admits one line per key and interval. The zero value admits one line a second. It is safe for concurrent use.
type Log struct {
	Interval    time.Duration // zero means one second
	MaxInterval time.Duration // if set, the interval doubles up to this value while the event keeps repeating

	mu     sync.Mutex
	events map[string]*event
}

type event struct {
	interval   time.Duration
	until      time.Time
	suppressed int
}

// Allow reports whether to log now. It is for a Log with one kind of event.
func (l *Log) Allow() bool {
	_, ok := l.AllowKey("")
	return ok
}

// AllowKey reports whether to log the event named by key now, and how many were suppressed since its last line.
func (l *Log) AllowKey(key string) (suppressed int, ok bool) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.events[key]
	if e == nil {
		if l.events == nil || len(l.events) >= maxKeys {
			l.events = map[string]*event{}
		}
		e = &event{}
		l.events[key] = e
	}
	if now.Before(e.until) {
		e.suppressed++
		return 0, false
	}
	interval := cmp.Or(l.Interval, time.Second)
	if now.Before(e.until.Add(e.interval)) {
		interval = max(interval, min(2*e.interval, l.MaxInterval))
	}
	suppressed, *e = e.suppressed, event{interval: interval, until: now.Add(interval)}
	return suppressed, true
}
