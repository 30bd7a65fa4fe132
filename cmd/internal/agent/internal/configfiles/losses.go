package configfiles

import (
	"slices"
	"time"

	"muster/cmd/internal/config"
)

// losses knows since when files lack entries that the agent still has.
//
// Each entry has a wait of its own. With one wait for the file, a tool that writes it every 3 s could never remove anything.
type losses struct {
	since map[loss]time.Time
	due   time.Time // when the first wait ends; zero if there is none
}

type loss struct{ path, entry string }

// observe begins a comparison of the files with those in use. changed are the files that have changed lately. The result
// must be asked about each lost entry, because all others count as being back.
func (l *losses) observe(changed []string, now time.Time) config.Unsettled {
	before := l.since
	l.since = map[loss]time.Time{}
	l.due = time.Time{}

	return func(path, entry string) bool {
		if !slices.Contains(changed, path) {
			return false
		}

		since, known := before[loss{path, entry}]
		if !known {
			since = now
		}
		l.since[loss{path, entry}] = since

		end := since.Add(settleTime)
		if !now.Before(end) {
			return false
		}
		if l.due.IsZero() || end.Before(l.due) {
			l.due = end
		}
		return true
	}
}

// takeDue reports once that a wait has ended.
func (l *losses) takeDue(now time.Time) bool {
	if l.due.IsZero() || now.Before(l.due) {
		return false
	}
	l.due = time.Time{}
	return true
}
